import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parse } from 'yaml';
import { DIRECT_EXAMPLE, GATEWAY_EXAMPLE } from '../bench/availability/example-deployment.ts';
import type { Config } from '../src/config/config.ts';
import { settingNames, settingsByName } from '../src/config/definitions.ts';
import { resolveConfig } from '../src/config/resolve.ts';
import { containerOf, findObject, parseManifest } from './support/kubernetes/manifest.ts';
import { POD_IP, podSettings } from './support/kubernetes/pod.ts';
import { projectRoot } from './support/oracle.ts';
import { inTemporaryFolder } from './support/temporary-folder.ts';

const SECRET = '0123456789abcdef0123456789abcdef';
const STATEFUL_SETS = ['direct-statefulset.yaml', 'static-application.yaml'];

const pathOf = (name: string) => join(projectRoot, 'docs/examples/deployment', name);
const read = (name: string) => readFileSync(pathOf(name), 'utf8');

/** Collects the names and values from the lines that start with `prefix`. */
function variables(text: string, prefix: string): Record<string, string> {
  const matches = text.matchAll(new RegExp(`^\\s*${prefix}(\\w+)[= ](.+)$`, 'gm'));
  return Object.fromEntries([...matches].map(([, name, value]) => [name, value]));
}

function systemdConfig(): Promise<Config> {
  return inTemporaryFolder(async (credentials) => {
    writeFileSync(join(credentials, 'peer-secret'), `${SECRET}\n`);
    const unit = read('headgate.service').replace(
      'directory:/etc/headgate',
      `directory:${credentials}`,
    );
    return resolveConfig({
      environment: variables(unit, 'Environment='),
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

  it('give a pod valid settings that match its ports and its Service', async () => {
    const objects = parseManifest(read('kubernetes.yaml'));
    const [container, service] = [containerOf(objects), findObject(objects, 'Service')];
    const values = await podSettings(objects, { headgate: { 'peer-secret': SECRET } });
    expect(values).to.include({
      store: 'kafka',
      host: '0.0.0.0',
      'metrics.host': '0.0.0.0',
      'admin.host': '127.0.0.1',
      'advertised.host': `${service.metadata.name}.streams.svc`,
      'ha.peer.advertised.host': POD_IP,
    });
    expect(container.ports).to.deep.equal([
      { name: 'peer', containerPort: values['ha.peer.port'] },
      { name: 'bootstrap', containerPort: values.port },
      { name: 'metrics', containerPort: values['metrics.port'] },
    ]);
    expect(service.spec.ports).to.deep.equal([
      { name: 'bootstrap', port: values.port },
      ...Array.from({ length: 32 }, (_, id) => ({
        name: `broker-${id}`,
        port: values.port + 1 + id,
      })),
    ]);
  });

  it('give the applications through the gateway the settings that the manual advises for a lost node', () => {
    const page = readFileSync(join(projectRoot, 'docs/applications.md'), 'utf8');
    const advised = /^## Through the gateway$.*?^```properties\n(.*?)\n```$/ms
      .exec(page)?.[1]
      ?.match(/^.*timeout.*$/gm);
    expect(advised).not.to.be.empty;
    for (const file of ['application.yaml', 'static-application.yaml']) {
      const lines = read(file).split('\n');
      expect(lines.map((line) => line.trim())).to.include.members(advised ?? []);
    }
  });

  it('use exactly-once wherever they have a takeover timeout', () => {
    const files = readdirSync(pathOf('.')).filter(
      (file) => file.endsWith('.yaml') && read(file).includes('takeover.timeout.ms'),
    );
    expect(files).not.to.be.empty;
    for (const file of files)
      expect(read(file), file).to.match(/^ +processing\.guarantee=exactly_once_v2$/m);
  });

  it('have all four properties of direct mode, for code that does not call Headgate.configure', () => {
    const page = readFileSync(join(projectRoot, 'docs/applications.md'), 'utf8');
    const block = /^## In direct mode$.*?^```properties\n(.*?)\n```$/ms.exec(page)?.[1] ?? '';
    const required = block.replace('headgate.example.com', 'headgate').split('\n').slice(-4);
    expect(required).to.have.length(4);
    for (const file of ['direct-application.yaml', 'direct-statefulset.yaml']) {
      const lines = read(file).split('\n');
      expect(lines.map((line) => line.trim())).to.include.members(required, file);
    }
  });

  for (const file of ['application.yaml', 'direct-application.yaml', ...STATEFUL_SETS]) {
    it(`prefer to spread the pods of ${file} over the nodes`, () => {
      const { metadata, spec } = parse(read(file).split('---')[0] ?? '').spec.template;
      expect(spec.topologySpreadConstraints).to.containSubset([
        {
          topologyKey: 'kubernetes.io/hostname',
          whenUnsatisfiable: 'ScheduleAnyway',
          labelSelector: { matchLabels: metadata.labels },
        },
      ]);
    });
  }

  for (const file of STATEFUL_SETS) {
    it(`start and stop the pods of ${file} together, and keep their volumes`, () => {
      const { spec } = parse(read(file).split('---')[0] ?? '');
      expect(spec.podManagementPolicy).to.equal('Parallel');
      expect(spec).not.to.have.property('persistentVolumeClaimRetentionPolicy');
    });
  }

  it('delete old copies by their age only through the gateway, where no library checks them', () => {
    const cleanupSettings = (file: string) => read(file).match(/state\.cleanup\S*=.*/g);
    expect(cleanupSettings('static-application.yaml')).to.deep.equal([
      `state.cleanup.dir.max.age.ms=${6 * 3_600_000}`,
    ]);
    expect(cleanupSettings('direct-statefulset.yaml')).to.equal(null);
  });

  describe('and the recipe for a new application', () => {
    const page = readFileSync(join(projectRoot, 'docs/applications.md'), 'utf8');
    const code = /^```java\n(.*?)\n```$/ms.exec(page)?.[1] ?? '';
    const numberIn = (text: string, pattern: RegExp) => Number(pattern.exec(text)?.[1]);
    const closeS = numberIn(code, /streams\.close\(Duration\.ofSeconds\((\d+)\)\)/);

    it('fit the drain and close() into the grace period in direct mode', () => {
      expect(code).to.contain('"DRAIN_SECONDS"');
      expect(DIRECT_EXAMPLE.drainTimeoutS + closeS).to.be.below(DIRECT_EXAMPLE.gracePeriodS);
    });

    it('fit the drain and close() into the grace period of the StatefulSet', () => {
      const manifest = read('direct-statefulset.yaml');
      expect(numberIn(manifest, /DRAIN_SECONDS\n +value: "(\d+)"/) + closeS).to.be.below(
        numberIn(manifest, /terminationGracePeriodSeconds: (\d+)/),
      );
    });

    it('fit the stop hook, its last request and close() into the grace period', () => {
      const requestS = numberIn(read('application.yaml'), /--max-time (\d+) "\$DRAIN_URL"/);
      expect(GATEWAY_EXAMPLE.drainTimeoutS + requestS + closeS).to.be.below(
        GATEWAY_EXAMPLE.gracePeriodS,
      );
    });

    it('fit close() into the grace period of static members', () => {
      expect(closeS).to.be.below(
        numberIn(read('static-application.yaml'), /terminationGracePeriodSeconds: (\d+)/),
      );
    });

    it('have the code that the tests run in pods', () => {
      const program = readFileSync(
        join(projectRoot, 'test/interop/deployment/pods/PodApplication.java'),
        'utf8',
      );
      const statements = code.match(/^ *[^ /\n].*/gm) ?? expect.fail('The recipe has no code');
      expect(statements.filter((line) => !program.includes(line.trim()))).to.deep.equal([]);
    });
  });

  it("install the release of AWS's signer with which the token script is tested", () => {
    const signer = 'aws-msk-iam-sasl-signer-js';
    const { devDependencies } = JSON.parse(readFileSync(join(projectRoot, 'package.json'), 'utf8'));
    expect(read('aws-iam/Dockerfile')).to.include(` ${signer}@${devDependencies[signer]} `);
  });

  it('give the chart the type of every setting', () => {
    const types = Object.fromEntries(settingNames.map((name) => [name, settingsByName[name].type]));
    const text = `${JSON.stringify(types, undefined, 2)}\n`;
    const file = 'chart/setting-types.json';
    if (process.env['DOCS_UPDATE'] === '1') writeFileSync(pathOf(file), text);
    expect(read(file), 'Run this test with DOCS_UPDATE=1').to.equal(text);
  });
});
