import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { parseAllDocuments, stringify } from 'yaml';
import { extended } from '../../support/extended.ts';
import { CHART, type ClientResult, chartFlags, runClient } from '../../support/kubernetes/helm.ts';
import { findObject, parseManifest } from '../../support/kubernetes/manifest.ts';
import { podSettings } from '../../support/kubernetes/pod.ts';
import { SECRETS, VARIANTS } from '../../support/kubernetes/samples.ts';
import { freePorts, projectRoot } from '../../support/oracle.ts';
import { requireTools } from '../../support/prerequisites.ts';
import { LAST_RELEASE, skipWithoutRelease } from '../../support/released-build.ts';
import { createAuthority, writeIdentity } from '../../support/security/certificates.ts';
import { waitFor } from '../../support/wait-for.ts';

const EXAMPLES = join(projectRoot, 'docs/examples/deployment');
/** The path of a KEDA release's `keda-VERSION-crds.yaml`. */
const KEDA_CRDS = process.env['KEDA_CRDS'];
const TIMEOUT_MS = 120_000;
const LOG_LENGTH_MAX = 4_000;

type Response = { readonly status: number; readonly warning?: unknown; readonly body: string };

/** Runs `kube-apiserver` and `etcd` on loopback. They accept only this object's certificate. */
class ApiServer {
  readonly #folder = mkdtempSync(join(tmpdir(), 'headgate-kubernetes-'));
  readonly #authority = createAuthority();
  readonly #identity = this.#authority.issue('test');
  readonly #children: { readonly child: ChildProcess; readonly closed: Promise<unknown> }[] = [];
  #port = 0;
  #log = '';

  async start(): Promise<void> {
    this.#port = await freePorts(3);
    const [etcd, peer] = [1, 2].map((offset) => `https://127.0.0.1:${this.#port + offset}`);
    const { cert, key } = writeIdentity(this.#folder, 'test', this.#identity);
    const ca = join(this.#folder, 'ca.crt');
    writeFileSync(ca, this.#authority.cert);
    this.#spawn('etcd', {
      'data-dir': join(this.#folder, 'etcd'),
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': `default=${peer}`,
      ...{ 'cert-file': cert, 'key-file': key, 'trusted-ca-file': ca, 'client-cert-auth': true },
      ...{ 'peer-cert-file': cert, 'peer-key-file': key, 'peer-trusted-ca-file': ca },
      'peer-client-cert-auth': true,
    });
    this.#spawn('kube-apiserver', {
      ...{ 'etcd-servers': etcd, 'etcd-cafile': ca, 'etcd-certfile': cert, 'etcd-keyfile': key },
      ...{ 'bind-address': '127.0.0.1', 'advertise-address': '127.0.0.1' },
      'secure-port': this.#port,
      // The default reconciler rejects a loopback address.
      'endpoint-reconciler-type': 'none',
      ...{ 'tls-cert-file': cert, 'tls-private-key-file': key, 'client-ca-file': ca },
      'anonymous-auth': false,
      'service-account-issuer': 'test',
      ...{ 'service-account-key-file': cert, 'service-account-signing-key-file': key },
      'service-cluster-ip-range': '192.0.2.0/24',
    });
    await this.waitForPath('/readyz');
    await this.waitForPath('/api/v1/namespaces/default');
  }

  async waitForPath(path: string): Promise<void> {
    const exists = async () => (await this.#send('GET', path).catch(() => {}))?.status === 200;
    await waitFor(path, exists, { timeoutMs: TIMEOUT_MS, details: () => this.#log });
  }

  /** Creates each object of a manifest, with strict field validation. No controller acts on them. */
  async create(manifest: string): Promise<Response[]> {
    const responses: Response[] = [];
    for (const document of parseAllDocuments(manifest)) {
      const { apiVersion, kind } = document.toJS();
      const root = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
      const scope = kind === 'CustomResourceDefinition' ? '' : '/namespaces/default';
      const path = `${root}${scope}/${kind.toLowerCase()}s?fieldValidation=Strict`;
      responses.push(await this.#send('POST', path, document.toString()));
    }
    return responses;
  }

  /** Like `attempt`, but returns the output. The command must neither fail nor warn. */
  async run(...args: Parameters<ApiServer['attempt']>): Promise<string> {
    const { code, out, errors } = await this.attempt(...args);
    expect({ code, errors }, out).to.deep.equal({ code: 0, errors: '' });
    return out;
  }

  /** Runs Helm or kubectl in a namespace of this server. */
  attempt(
    command: 'helm' | 'kubectl',
    namespace: string,
    args: readonly string[],
    input?: string,
  ): Promise<ClientResult> {
    const file = (name: string) => join(this.#folder, name);
    const server = `https://127.0.0.1:${this.#port}`;
    const user = { 'client-certificate': file('test.crt'), 'client-key': file('test.key') };
    const kubeconfig = {
      ...{ apiVersion: 'v1', kind: 'Config', 'current-context': 'test' },
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': file('ca.crt') } }],
      users: [{ name: 'test', user }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace } }],
    };
    writeFileSync(file('kubeconfig'), stringify(kubeconfig), { mode: 0o600 });
    const flags = ['--kubeconfig', file('kubeconfig')];
    return runClient(command, [...flags, ...args], input);
  }

  /** Creates a namespace that warns about any pod outside the "restricted" security standard. */
  async createNamespace(name: string): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/warn': 'restricted' };
    const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } };
    const { status, body } = await this.#send('POST', '/api/v1/namespaces', stringify(namespace));
    expect(status, body).to.equal(201);
  }

  async stop(): Promise<void> {
    for (const { child, closed } of this.#children) {
      child.kill('SIGKILL');
      await closed;
    }
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #send(method: string, path: string, body?: string): Promise<Response> {
    const target = { host: '127.0.0.1', port: this.#port, method, path };
    const tls = { ...this.#identity, ca: this.#authority.cert };
    const headers = { 'content-type': 'application/yaml' };
    const sent = request({ ...target, ...tls, headers }).end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const {
      statusCode: status = 0,
      headers: { warning },
    } = response;
    return { status, warning, body: await text(response) };
  }

  #spawn(command: string, flags: Record<string, unknown>): void {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    // Both programs would also take settings from the environment.
    const env = { PATH: process.env['PATH'] };
    const child = spawn(command, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr.on('data', (chunk) => {
      this.#log = `${this.#log}${chunk}`.slice(-LOG_LENGTH_MAX);
    });
    this.#children.push({ child, closed: once(child, 'close') });
  }
}

extended(() => {
  describe('the Kubernetes manifests on a real API server', function () {
    this.timeout(3 * TIMEOUT_MS);
    let server: ApiServer;

    before(async function () {
      requireTools(this, 'etcd', 'kube-apiserver', 'kubectl', 'helm');
      server = new ApiServer();
      await server.start();
    });

    after(() => server?.stop());

    async function installKeda(context: Mocha.Context): Promise<void> {
      if (KEDA_CRDS === undefined) {
        console.log(
          "      skipped: KEDA_CRDS does not name a file with KEDA's resource definitions",
        );
        context.skip();
      }
      for (const { status, body } of await server.create(readFileSync(KEDA_CRDS, 'utf8')))
        expect(status, body).to.equal(201);
      for (const resource of ['scaledobjects', 'triggerauthentications'])
        await server.waitForPath(`/apis/keda.sh/v1alpha1/${resource}`);
    }

    for (const name of readdirSync(EXAMPLES).filter((file) => file.endsWith('.yaml'))) {
      it(`accepts ${name} without a warning, but not with an unknown field`, async function () {
        const manifest = readFileSync(join(EXAMPLES, name), 'utf8');
        if (manifest.includes('apiVersion: keda.sh/')) await installKeda(this);
        const misspelled = manifest.replaceAll(/^spec:$/gm, 'spec:\n  replicaz: 1');
        for (const { status, body } of await server.create(misspelled)) {
          expect(status, body).to.equal(400);
          expect(body).to.match(/unknown field .*spec\.replicaz/);
        }
        const responses = await server.create(manifest);
        expect(responses).not.to.be.empty;
        for (const { body, ...outcome } of responses)
          expect(outcome, body).to.deep.equal({ status: 201, warning: undefined });
      });
    }

    const names = async (namespace: string) => {
      const get = ['get', 'deployments,services,poddisruptionbudgets', '--output=name'];
      return (await server.run('kubectl', namespace, get)).split('\n').filter(Boolean);
    };
    const deployment = async (namespace: string) =>
      parseManifest(
        await server.run('kubectl', namespace, ['get', 'deployment/headgate', '--output=yaml']),
      );

    it('updates the objects of the last release in place, and keeps their settings', async function () {
      skipWithoutRelease(this);
      const path = 'docs/examples/deployment/kubernetes.yaml';
      const released = execFileSync('git', ['show', `${LAST_RELEASE}:${path}`], {
        cwd: projectRoot,
        encoding: 'utf8',
      });
      const apply = (manifest: string) =>
        server.run('kubectl', 'update', ['apply', '--filename=-'], manifest);
      const state = async () => ({
        names: await names('update'),
        settings: await podSettings(await deployment('update'), SECRETS),
      });
      await server.createNamespace('update');
      await apply(released);
      const changes = [
        'HEADGATE_ADMIN_HOST=0.0.0.0',
        `HEADGATE_ADMIN_TOKEN=${SECRETS.headgate['admin-token']}`,
        'HEADGATE_UPSTREAM_SECURITY_PROTOCOL=SSL',
        'HEADGATE_GATEWAY_ALLOW_PLAINTEXT_CLIENTS=true',
      ];
      await server.run('kubectl', 'update', ['set', 'env', 'deployment/headgate', ...changes]);
      const before = await state();
      expect(await apply(readFileSync(join(projectRoot, path), 'utf8'))).not.to.include('created');
      expect(await state()).to.deep.equal(before);
    });

    it('installs the chart, upgrades it to each variant and uninstalls it', async () => {
      await server.createNamespace('streams');
      for (const [name, { values, settings }] of Object.entries(VARIANTS)) {
        const upgrade = ['upgrade', '--install', 'headgate', CHART, ...chartFlags];
        const notes = await server.run('helm', 'streams', upgrade, stringify(values));
        const stored = await podSettings(await deployment('streams'), SECRETS);
        expect(stored, name).to.include(settings);
        expect(notes).to.include(
          `bootstrap.servers=${settings['advertised.host'] ?? 'headgate.streams.svc'}:${stored.port}\n`,
        );
        expect(notes).to.include(`security.protocol=${stored['security.protocol']}\n`);
      }
      const { volumes } = findObject(await deployment('streams'), 'Deployment').spec.template.spec;
      expect(volumes?.[0]?.projected?.defaultMode).to.equal(0o644);
      await server.run('helm', 'streams', ['uninstall', 'headgate']);
      expect(await names('streams')).to.deep.equal([]);
    });

    it('installs two releases in one namespace, one with the longest name', async () => {
      await server.createNamespace('shared');
      const releases = [`headgate-${'x'.repeat(44)}`, 'y'.repeat(48)];
      const values = stringify({ admin: { tokenSecret: { name: 'headgate' } } });
      for (const release of releases)
        await server.run('helm', 'shared', ['install', release, CHART, ...chartFlags], values);
      expect(await names('shared')).to.have.length(8);
    });
  });
});
