import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parseAllDocuments } from 'yaml';
import type { Config } from '../src/config/config.ts';
import { resolveConfig } from '../src/config/resolve.ts';
import { projectRoot } from './support/oracle.ts';
import { inTemporaryFolder } from './support/temporary-folder.ts';

const SECRET = '0123456789abcdef0123456789abcdef';

const read = (name: string) =>
  readFileSync(join(projectRoot, 'docs/examples/deployment', name), 'utf8');

/** Collects the names and values from the lines that start with `prefix`. */
function variables(text: string, prefix: string): Record<string, string> {
  const matches = text.matchAll(new RegExp(`^\\s*${prefix}(\\w+)[= ](.+)$`, 'gm'));
  return Object.fromEntries([...matches].map(([, name, value]) => [name, value]));
}

function systemdConfig(): Promise<Config> {
  return inTemporaryFolder(async (credentials) => {
    writeFileSync(join(credentials, 'peer-secret'), `${SECRET}\n`);
    return resolveConfig({
      environment: variables(read('headgate.service').replace('%d', credentials), 'Environment='),
      properties: { file: 'headgate.properties', text: read('headgate.properties') },
    }).config;
  });
}

describe('the deployment examples', () => {
  it('give the systemd unit valid settings and the peer secret', async () => {
    const { store, values } = await systemdConfig();
    expect([store.kind, values['ha.peer.secret']?.reveal()]).to.deep.equal(['kafka', SECRET]);
  });

  it("point HAProxy at the instances' ports", async () => {
    const { values } = await systemdConfig();
    expect(variables(read('haproxy.cfg'), 'presetenv ')).to.include({
      KAFKA_PORTS: `${values.port}-${values.port + 10}`,
      METRICS_PORT: String(values['metrics.port']),
    });
  });

  it('give a pod valid settings that match its ports and its Service', () => {
    const manifest = read('kubernetes.yaml').replace('$(NAMESPACE)', 'streams');
    const [deployment, service] = parseAllDocuments(manifest).map((document) => document.toJS());
    const [container] = deployment.spec.template.spec.containers;
    const environment = variables(read('Dockerfile'), 'ENV ');
    for (const { name, value, valueFrom } of container.env) {
      environment[name] = value ?? (valueFrom.secretKeyRef ? SECRET : '192.0.2.1');
    }
    const { values } = resolveConfig({ environment }).config;
    expect(values).to.include({
      store: 'kafka',
      host: '0.0.0.0',
      'metrics.host': '0.0.0.0',
      'advertised.host': `${service.metadata.name}.streams.svc`,
      'ha.peer.advertised.host': '192.0.2.1',
    });
    expect(container.ports).to.deep.equal([
      { name: 'peer', containerPort: values['ha.peer.port'] },
      { name: 'bootstrap', containerPort: values.port },
      { name: 'metrics', containerPort: values['metrics.port'] },
    ]);
    expect(service.spec.ports).to.deep.equal([
      { name: 'bootstrap', port: values.port },
      ...[0, 1, 2, 3].map((id) => ({ name: `broker-${id}`, port: values.port + 1 + id })),
    ]);
  });
});
