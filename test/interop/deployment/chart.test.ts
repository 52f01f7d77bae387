import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parse, stringify } from 'yaml';
import { extendedSuite } from '../../support/extended.ts';
import {
  CHART,
  chartFlags,
  readmeBlocks,
  renderChart,
  runClient,
} from '../../support/kubernetes/helm.ts';
import { containerOf, findObject, parseManifest } from '../../support/kubernetes/manifest.ts';
import { podSettings } from '../../support/kubernetes/pod.ts';
import {
  PLATFORM_VALUES,
  SASL,
  SECRETS,
  TOKENS,
  VARIANTS,
} from '../../support/kubernetes/samples.ts';
import { missingTool, requireTools } from '../../support/prerequisites.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const SECRET_KEY = { name: 'kafka', key: 'password' };
const CLIENT_KEYS = {
  tls: { secretName: 'tls', clientAuth: 'required', clientCaSecret: SECRET_KEY },
  brokers: { tls: { enabled: true, clientSecretName: 'kafka' } },
  settings: { 'gateway.client.keys.dir': '/run/keys' },
};

const CERTIFICATES_ASKED = { ...CLIENT_KEYS.tls, clientAuth: 'requested' };
/** The values with which every client must authenticate. */
const AUTHENTICATED = { SASL: { sasl: SASL }, certificates: { tls: CLIENT_KEYS.tls } };
const POD_MONITOR = { podMonitor: { enabled: true } };
const ADMIN_CERTIFICATE = {
  secretSettings: {
    'admin.ssl.certificate.location': { name: 'admin-tls', key: 'tls.crt' },
    'admin.ssl.key.location': { name: 'admin-key', key: 'tls.key' },
  },
};
const TLS_BROKERS = { brokers: { tls: { enabled: true } } };

const loadBalancer = (loadBalancerSourceRanges?: unknown) => ({
  service: { type: 'LoadBalancer', loadBalancerSourceRanges },
  settings: { 'advertised.host': 'headgate.example.com' },
});

/** Values that cannot work, and what the error must say. */
const REFUSALS: readonly (readonly [values: object, message: RegExp])[] = [
  [{ replica: 2 }, /replica\b/],
  [{ tls: { secret: 'tls' } }, /tls.*secret\b/],
  [{ tls: { clientAuth: null } }, /clientAuth/],
  [{ image: null }, /image/],
  [{ brokers: { bootstrapServers: null } }, /bootstrapServers/],
  [{ service: { type: 'LoadBalancer' }, settings: null }, /needs advertised\.host/],
  [{ replicas: -1 }, /replicas/],
  [{ image: { repository: '' } }, /image\.repository is required/],
  [{ image: { repository: 'registry.example.com/headgate:1' } }, /image.repository/],
  [{ image: { tag: 1.1 } }, /image.tag/],
  [{ fullnameOverride: 'x'.repeat(58) }, /at most 57 .* Set fullnameOverride/],
  [{ fullnameOverride: '1st.headgate' }, /"1st.headgate" must .* start with a letter/],
  [{ peerSecret: { name: '' } }, /peerSecret\.name is required/],
  [
    { brokers: { bootstrapServers: [] }, peerSecret: { name: '' } },
    /name is required.*\n.*Servers is required/,
  ],
  [{ brokers: { bootstrapServers: 'a:9092' } }, /brokers.bootstrapServers/],
  [{ brokers: { bootstrapServers: ['a:9092,b:9092'] } }, /"a:9092,b:9092"; expected one host:port/],
  [{ brokers: { bootstrapServers: ['a:65536'] } }, /bootstrapServers has the entry "a:65536"/],
  [{ brokers: { bootstrapServers: ['user:pw@a:9092'] } }, /the entry "\.\.\.@a:9092"/],
  [{ brokers: { nodeIds: [1, 1] } }, /brokers.nodeIds/],
  [{ brokers: { nodeIds: [1_000] } }, /nodeIds has 1000, whose port 10093 is ports\.admin/],
  [{ brokers: { nodeIds: [1_001] } }, /nodeIds has 1001, whose port 10094 is ports\.metrics/],
  [{ brokers: { nodeIds: [1_000_000] } }, /has 1000000, whose port 1009093 is above 65535/],
  [
    { brokers: { firstNodeId: 1, nodeIds: [0] } },
    /nodeIds has 0, which is below brokers\.firstNodeId/,
  ],
  [{ ports: { admin: 9_092 } }, /ports\.admin and ports\.bootstrap are both 9092/],
  [{ ports: { bootstrap: 443 } }, /ports.bootstrap/],
  [{ sasl: { mechanism: 'GSSAPI' } }, /sasl.mechanism/],
  [{ sasl: { mechanism: 'PLAIN', username: 'a' } }, /PLAIN needs .* sasl\.passwordSecret\.name/],
  [{ sasl: { ...SASL, username: '' } }, /SCRAM-SHA-512 needs sasl\.username/],
  [{ sasl: { ...SASL, mechanism: '' } }, /sasl\.mechanism is required/],
  [{ sasl: { mechanism: 'OAUTHBEARER' } }, /needs the setting .*token\.endpoint\.url/],
  [
    {
      sasl: { mechanism: 'OAUTHBEARER' },
      settings: { 'upstream.sasl.oauthbearer.token.endpoint.url': 'https://example.com/file:' },
    },
    /needs the setting .*client\.id.*\n.*needs the setting .*client\.secret/,
  ],
  [{ tls: { secretName: 'tls', clientAuth: 'required' } }, /clientCaSecret\.name must be set/],
  [{ tls: { clientAuth: 'required', clientCaSecret: SECRET_KEY } }, /tls\.secretName is required/],
  [{ brokers: { tls: { caSecret: SECRET_KEY } } }, /brokers\.tls\.enabled is required/],
  [{ brokers: CLIENT_KEYS.brokers }, /client\.keys\.dir.*sasl\.mechanism.*shared\.identity=true/],
  [{ ...CLIENT_KEYS, tls: {} }, /keys\.dir needs a certificate from every client/],
  [
    { ...CLIENT_KEYS, tls: CERTIFICATES_ASKED },
    /keys\.dir needs a certificate .* tls\.clientAuth=required/,
  ],
  [{ ...CLIENT_KEYS, brokers: {} }, /keys\.dir needs TLS to the brokers/],
  [{ ...CLIENT_KEYS, sasl: SASL }, /keys\.dir and sasl\.mechanism are both set/],
  [
    {
      ...CLIENT_KEYS,
      settings: { ...CLIENT_KEYS.settings, 'gateway.allow.shared.identity': true },
    },
    /keys\.dir .* excludes a shared identity/,
  ],
  [{ admin: { readTokenSecret: SECRET_KEY } }, /readTokenSecret needs admin\.tokenSecret\.name/],
  [{ admin: { tokenSecret: SECRET_KEY, readTokenSecret: SECRET_KEY } }, /must differ/],
  ...Object.values(AUTHENTICATED).flatMap((values) => [
    [{ ...values, monitoring: POD_MONITOR }, /podMonitor needs admin\.readTokenSecret/] as const,
    [
      { ...values, monitoring: POD_MONITOR, admin: { tokenSecret: SECRET_KEY } },
      /podMonitor needs admin\.readTokenSecret/,
    ] as const,
    [
      { ...values, monitoring: { scrapeAnnotations: true }, admin: TOKENS },
      /scrapeAnnotations cannot give Prometheus the token .* Set it to false/,
    ] as const,
  ]),
  [
    { ...ADMIN_CERTIFICATE, monitoring: POD_MONITOR, admin: { tokenSecret: SECRET_KEY } },
    /podMonitor needs admin\.readTokenSecret\.name, because it scrapes the admin port/,
  ],
  [
    {
      ...ADMIN_CERTIFICATE,
      sasl: SASL,
      monitoring: POD_MONITOR,
      admin: { readTokenSecret: SECRET_KEY },
    },
    /podMonitor needs admin\.tokenSecret\.name.* stays on loopback/,
  ],
  ...['admin-token', 'peer-secret'].map(
    (key) =>
      [
        { sasl: SASL, admin: { readTokenSecret: { name: 'headgate', key } } },
        /must differ/,
      ] as const,
  ),
  [TLS_BROKERS, /without TLS\. Set tls\.secretName, or.*allow\.plaintext\.clients=true/],
  [{ ...TLS_BROKERS, sasl: { ...SASL, mechanism: 'PLAIN' } }, /without TLS/],
  [{ ...TLS_BROKERS, settings: { 'gateway.allow.plaintext.clients': 'false' } }, /without TLS/],
  [loadBalancer(), /clients do not authenticate.* service\.loadBalancerSourceRanges/],
  [loadBalancer(null), /clients do not authenticate/],
  [{ ...loadBalancer([]), tls: CERTIFICATES_ASKED, admin: TOKENS }, /clients do not authenticate/],
  [loadBalancer('10.0.0.0/8'), /loadBalancerSourceRanges/],
  ...['', '10.0.0.1', '10.0.0.0/8,192.0.2.0/24', '$RANGE'].map(
    (range) => [loadBalancer([range]), /expected one network/] as const,
  ),
  [{ service: { loadBalancerSourceRanges: ['10.0.0.0/8'] } }, /restricts only a load balancer/],
  [{ settings: { 'log.levle': 'debug' } }, /settings has the unknown setting "log\.levle"/],
  [{ settings: { log: { level: 'debug' } } }, /settings\.log is a map/],
  [{ settings: { 'admin.host': '0.0.0.0' } }, /not have admin\.host\. Use admin\.tokenSecret/],
  [{ settings: { store: 'level' } }, /settings must not have store/],
  [{ settings: { host: '127.0.0.1' } }, /host="127\.0\.0\.1"; expected 0\.0\.0\.0/],
  [{ settings: { 'stop.timeout.ms': '10s' } }, /stop\.timeout\.ms="10s"; expected an integer/],
  [{ settings: { 'drain.enable': 'maybe' } }, /drain\.enable="maybe"; expected true or false/],
  [{ settings: { 'journal.max.bytes': 2 ** 60 } }, /settings.journal\.max\.bytes/],
  [{ settings: { 'ha.peer.previous.secret': 'x' } }, /previous\.secret, which must come from a/],
  [{ secretSettings: { 'log.level': SECRET_KEY } }, /log\.level, which is neither a secret/],
  [{ secretSettings: { 'admin.previous.token': SECRET_KEY } }, /tokenSecret\.name is required/],
  [{ secretSettings: { 'admin.ssl.key.location': SECRET_KEY } }, /both admin\.ssl\.certificate/],
  [{ image: { pullPolicy: 'always' } }, /image.pullPolicy/],
  [{ podLabels: { app: 'other' } }, /podLabels must not have app,/],
  [{ commonLabels: { 'app.kubernetes.io/name': 'a' } }, /commonLabels must not have app\.kub/],
  [{ service: { type: 'NodePort' } }, /service.type/],
  [{ service: { type: 'LoadBalancer' } }, /LoadBalancer needs advertised\.host/],
  [{ serviceAccount: { annotations: { a: 'b' } } }, /needs serviceAccount\.create/],
  [
    { extraEnv: [{ name: 'HEADGATE_ADMIN_HOST', value: '::' }] },
    /HEADGATE_ADMIN_HOST\. Put .* into settings/,
  ],
  [{ extraEnv: [{ name: 'THREADS', value: 1 }] }, /THREADS=1; expected a string/],
  [{ extraEnv: [{ name: 'NAMESPACE', value: 'a' }] }, /must not have NAMESPACE/],
  [{ extraContainers: [{ name: 'headgate' }] }, /must not have the name "headgate"/],
  [{ extraContainers: [{ image: 'a' }] }, /extraContainers/],
  [{ extraVolumes: [{ name: 'secrets' }] }, /must not have the name "secrets"/],
  [{ extraVolumeMounts: [{ name: 'a', mountPath: '/a' }] }, /"a", which is not in extraVolumes/],
  [
    {
      extraVolumes: [{ name: 'a' }],
      extraVolumeMounts: [{ name: 'a', mountPath: '/etc/headgate/a' }],
    },
    /mounts its Secrets at \/etc\/headgate/,
  ],
];

/** An ordinary `.ci/run` cannot install Helm everywhere, so this skips even with TEST_STRICT=1. */
function skipWithoutHelm(test: Mocha.Context): void {
  const reason = missingTool('helm');
  if (reason === undefined) return;
  console.log(`      skipped: ${reason}`);
  test.skip();
}

describe('kubernetes.yaml', () => {
  it('is what the Helm chart renders', async function () {
    skipWithoutHelm(this);
    const written = parseManifest(readFileSync(join(CHART, '../kubernetes.yaml'), 'utf8'));
    expect(written, 'run the command in example-values.yaml').to.have.deep.members([
      ...(await renderChart({})),
    ]);
  });
});

describe("the values in the chart's README", () => {
  const names = [
    'headgate-tls',
    'headgate-admin-tls',
    'headgate-kafka',
    'kafka-cluster-ca-cert',
    'kafka-clients-ca-cert',
  ];
  const secrets = { ...SECRETS, ...Object.fromEntries(names.map((name) => [name, SECRETS.tls])) };
  const CERTIFICATES = 'A certificate for each application';

  it('give the admin port a certificate, and the commands in the pod its authority', async function () {
    skipWithoutHelm(this);
    const manifest = await renderChart(parse(readmeBlocks('HTTPS on the admin port').join('')));
    const values = await podSettings(manifest, { ...secrets, 'headgate-admin': SECRETS.headgate });
    expect(values['admin.ssl.certificate.location']).to.be.a('string');
    expect(containerOf(manifest)).to.containSubset({
      env: [{ name: 'HEADGATE_ADMIN_CA', value: '/run/admin/ca.crt' }],
      volumeMounts: [{ mountPath: '/run/admin' }],
    });
  });

  it("mount each application's Secret in a subdirectory of the client keys", async function () {
    skipWithoutHelm(this);
    const [values = ''] = readmeBlocks(CERTIFICATES);
    const manifest = await renderChart(parse(values));
    expect(await podSettings(manifest, secrets)).to.include({
      'security.protocol': 'SSL',
      'ssl.client.auth': 'required',
      'upstream.security.protocol': 'SSL',
      'gateway.client.keys.dir': '/run/keys',
      'gateway.allow.shared.identity': false,
    });
    for (const secretName of ['orders', 'billing']) {
      const name = `key-${secretName}`;
      expect(findObject(manifest, 'Deployment').spec.template.spec).to.containSubset({
        volumes: [{ name, secret: { secretName } }],
        containers: [{ volumeMounts: [{ name, mountPath: `/run/keys/${secretName}` }] }],
      });
    }
  });

  it("take Headgate's own certificate from the key store of a Strimzi user", async function () {
    skipWithoutHelm(this);
    const [values = '', changes = ''] = readmeBlocks(CERTIFICATES);
    const manifest = await inTemporaryFolder((folder) => {
      writeFileSync(join(folder, 'changes.yaml'), changes);
      return renderChart(parse(values), { flags: ['--values', join(folder, 'changes.yaml')] });
    });
    const variables = containerOf(manifest).env.map(({ name }) => name);
    expect(variables.filter((name) => name.includes('KEYSTORE'))).to.deep.equal([
      'HEADGATE_UPSTREAM_SSL_KEYSTORE_LOCATION',
      'HEADGATE_UPSTREAM_SSL_KEYSTORE_PASSWORD',
    ]);
  });

  it('give Headgate the token file that a second container renews, for AWS IAM', async function () {
    skipWithoutHelm(this);
    const values = parse(readmeBlocks('AWS IAM').join(''));
    const manifest = await renderChart(values);
    expect(await podSettings(manifest, secrets)).to.include({
      'security.protocol': 'SASL_SSL',
      'upstream.security.protocol': 'SASL_SSL',
      'upstream.sasl.mechanism': 'OAUTHBEARER',
      'upstream.sasl.oauthbearer.token.endpoint.url': 'file:///run/aws-iam/token',
    });
    const { spec } = findObject(manifest, 'Deployment').spec.template;
    expect(spec.containers.slice(1)).to.deep.equal(values.extraContainers);
    const volumeMounts = [{ name: 'aws-iam', mountPath: '/run/aws-iam' }];
    expect(spec).to.containSubset({
      serviceAccountName: 'headgate',
      volumes: [{ name: 'aws-iam', emptyDir: { medium: 'Memory' } }],
      containers: [
        { name: 'headgate', volumeMounts },
        { name: 'renew-token', volumeMounts, args: ['eu-west-1', '/run/aws-iam/token'] },
      ],
    });
  });
});

extendedSuite('the Helm chart', function () {
  this.timeout(120_000);

  before(function () {
    requireTools(this, 'helm');
  });

  it('passes helm lint with its default values', async () => {
    const { code, out } = await runClient('helm', ['lint', '--strict', CHART]);
    expect(code, out).to.equal(0);
  });

  for (const [name, { values, settings }] of Object.entries(VARIANTS)) {
    it(`passes helm lint and gives valid settings, without a secret in the manifest: ${name}`, async () => {
      const lint = ['lint', '--strict', CHART, ...chartFlags];
      const { code, out } = await runClient('helm', lint, stringify(values));
      expect(code, out).to.equal(0);
      const manifest = await renderChart(values);
      expect(await podSettings(manifest, SECRETS)).to.include(settings);
      const types = parse(readFileSync(join(CHART, 'setting-types.json'), 'utf8'));
      for (const { name: variable, value } of containerOf(manifest).env) {
        const setting = variable.replace('HEADGATE_', '').toLowerCase().replaceAll('_', '.');
        if (types[setting] === 'password' && value !== undefined)
          expect(value).to.equal(`\${directory:/etc/headgate:${setting}}`);
      }
    });
  }

  const servicePorts = async (values: object) =>
    findObject(await renderChart(values), 'Service').spec.ports;
  const range = (first: number, length: number) => Array.from({ length }, (_, i) => first + i);

  it('gives 32 node ids and the listed ones the port on which Headgate listens for each', async () => {
    const brokers = { nodeIds: [1_000_003, 1_000_101], firstNodeId: 1_000_001 };
    expect(await servicePorts({ brokers })).to.deep.equal([
      { name: 'bootstrap', port: 9_092 },
      ...range(0, 32).map((i) => ({ name: `broker-${1_000_001 + i}`, port: 9_093 + i })),
      { name: 'broker-1000101', port: 9_193 },
    ]);
  });

  it("leaves the pod's other ports, and those above 65535, out of that range", async () => {
    const ports = { bootstrap: 65_529, admin: 65_531, peer: 65_532, metrics: 65_534 };
    const opened = (await servicePorts({ ports })).map(({ port }) => port);
    expect(opened).to.deep.equal([65_529, 65_530, 65_533, 65_535]);
  });

  it("passes a platform team's values on", async () => {
    const manifest = await renderChart(PLATFORM_VALUES);
    for (const { metadata } of manifest) expect(metadata.labels).to.include({ team: 'streams' });
    const { metadata, spec } = findObject(manifest, 'Deployment').spec.template;
    expect(metadata.labels).to.include({ app: 'headgate', team: 'streams', mesh: 'none' });
    expect(spec).to.deep.include({
      serviceAccountName: 'headgate',
      affinity: PLATFORM_VALUES.affinity,
      priorityClassName: 'system-cluster-critical',
      securityContext: PLATFORM_VALUES.podSecurityContext,
    });
    expect(spec).not.to.have.property('topologySpreadConstraints');
    expect(spec.volumes).to.have.length(2).and.to.deep.include(PLATFORM_VALUES.extraVolumes[0]);
    const container = containerOf(manifest);
    expect(container.env).to.deep.include(PLATFORM_VALUES.extraEnv[0]);
    expect(container.volumeMounts).to.deep.include(PLATFORM_VALUES.extraVolumeMounts[0]);
    expect(container).to.nested.include({
      imagePullPolicy: 'Always',
      'securityContext.readOnlyRootFilesystem': false,
      'securityContext.runAsNonRoot': true,
    });
    expect(findObject(manifest, 'Service')).to.deep.nested.include({
      'spec.type': 'LoadBalancer',
      'spec.loadBalancerSourceRanges': PLATFORM_VALUES.service.loadBalancerSourceRanges,
      'metadata.annotations': { internal: 'true' },
    });
    expect(manifest.map(({ kind }) => kind)).to.include('ServiceAccount');
  });

  it('treats every emptied section as one without entries', async () => {
    /** Returns values for each map or list at any depth, in which only that section is null. */
    const emptied = (section: object): object[] =>
      Object.entries(section)
        .filter(([, value]) => typeof value === 'object')
        .flatMap(([key, value]) => [null, ...emptied(value)].map((inner) => ({ [key]: inner })));
    const { resources: _, ...defaults } = parse(readFileSync(join(CHART, 'values.yaml'), 'utf8'));
    const expected = await renderChart({});
    for (const values of emptied({ ...defaults, global: {} })) {
      const text = JSON.stringify(values);
      const isRequired = /"(image|brokers|bootstrapServers)":null/.test(text);
      if (!isRequired) expect(await renderChart(values), text).to.deep.equal(expected);
    }
    const monitored = (empty: object | null) =>
      renderChart({
        podAnnotations: empty,
        monitoring: { scrapeAnnotations: true, podMonitor: { enabled: true, labels: empty } },
      });
    expect(await monitored(null)).to.deep.equal(await monitored({}));
    expect(containerOf(await renderChart({ resources: null }))).not.to.have.property('resources');
  });

  it('renders the same without the values that release 0.4.0 lacks, as after --reuse-values', async () => {
    const added = Object.keys(PLATFORM_VALUES).filter((key) => !/^(image|settings|tls)$/.test(key));
    const values = Object.fromEntries(
      added.filter((key) => key !== 'enabled').map((key) => [key, null]),
    );
    expect(await renderChart({ ...values, image: { pullPolicy: null } })).to.deep.equal(
      await renderChart({}),
    );
  });

  it('lets an unready pod be evicted, where Kubernetes has that field', async () => {
    const policyOn = async (version: string) => {
      const manifest = await renderChart({}, { flags: ['--kube-version', version] });
      return findObject(manifest, 'PodDisruptionBudget').spec.unhealthyPodEvictionPolicy;
    };
    expect(await policyOn('1.27.1-eks-1')).to.equal('AlwaysAllow');
    expect(await policyOn('1.25.0')).to.equal(undefined);
  });

  it('has a Service for the admin port only with a token', async () => {
    const adminPorts = async (values: object) =>
      (await renderChart(values)).flatMap(({ kind, metadata, spec }) =>
        kind === 'Service' && spec.ports.some(({ port }) => port === 10_093) ? [metadata.name] : [],
      );
    expect(await adminPorts({})).to.deep.equal([]);
    expect(await adminPorts({ admin: TOKENS })).to.deep.equal(['headgate-admin']);
  });

  const tokensOf = async (values: object) => {
    const settings = await podSettings(await renderChart(values), {
      ...SECRETS,
      peers: { shared: SECRETS.headgate['peer-secret'], 'admin-token': 'peers-0123456789abcdef' },
    });
    return [settings['admin.host'], settings['admin.token']?.reveal()];
  };

  for (const [name, values] of Object.entries(AUTHENTICATED)) {
    it(`takes the admin token from the peer Secret, and keeps its port on loopback, with ${name}`, async () => {
      const peerSecret = { name: 'peers', key: 'shared' };
      expect(await tokensOf({ ...values, peerSecret })).to.deep.equal([
        '127.0.0.1',
        'peers-0123456789abcdef',
      ]);
      const services = (await renderChart(values)).filter(({ kind }) => kind === 'Service');
      expect(services.map(({ metadata }) => metadata.name)).to.deep.equal(['headgate']);
      expect(await tokensOf({ ...values, peerSecret, admin: TOKENS })).to.deep.equal([
        '0.0.0.0',
        SECRETS.headgate['admin-token'],
      ]);
    });

    it(`gives the PodMonitor only the read token with ${name}`, async () => {
      const manifest = await renderChart({ ...values, admin: TOKENS, monitoring: POD_MONITOR });
      const credentials = { name: 'headgate', key: 'read-token' };
      expect(findObject(manifest, 'PodMonitor').spec.podMetricsEndpoints).to.deep.equal([
        { port: 'metrics', authorization: { type: 'Bearer', credentials } },
      ]);
    });

    it(`has a load balancer without source ranges with ${name}`, async () => {
      const { spec } = findObject(await renderChart({ ...values, ...loadBalancer() }), 'Service');
      expect(spec)
        .to.include({ type: 'LoadBalancer' })
        .and.not.to.have.property('loadBalancerSourceRanges');
    });
  }

  for (const [name, values] of Object.entries({ ...AUTHENTICATED, 'no authentication': {} })) {
    it(`has the PodMonitor scrape an admin port with a certificate, and verify it, with ${name}`, async () => {
      const monitored = { ...values, ...ADMIN_CERTIFICATE, admin: TOKENS, monitoring: POD_MONITOR };
      const manifest = await renderChart(monitored, { release: 'b' });
      const { spec } = findObject(manifest, 'PodMonitor', 'b-headgate');
      expect(spec.podMetricsEndpoints).to.deep.equal([
        {
          port: 'admin',
          scheme: 'https',
          tlsConfig: {
            ca: { secret: { name: 'admin-tls', key: 'ca.crt' } },
            serverName: 'b-headgate-admin',
          },
          authorization: { type: 'Bearer', credentials: { name: 'headgate', key: 'read-token' } },
        },
      ]);
      expect(findObject(manifest, 'Deployment', 'b-headgate').spec.template.spec).to.containSubset({
        containers: [
          {
            ports: [{ name: 'admin', containerPort: 10_093 }],
            readinessProbe: { httpGet: { port: 'metrics' } },
          },
        ],
      });
    });
  }

  it('has the PodMonitor scrape the metrics port once the certificate is removed', async () => {
    const secretSettings = Object.fromEntries(
      Object.keys(ADMIN_CERTIFICATE.secretSettings).map((name) => [name, null]),
    );
    const manifest = await renderChart({ secretSettings, admin: TOKENS, monitoring: POD_MONITOR });
    const { spec } = findObject(manifest, 'PodMonitor');
    expect(spec.podMetricsEndpoints).to.deep.equal([{ port: 'metrics' }]);
  });

  it('passes an empty setting as an argument, and not as a variable', async () => {
    const check = 'upstream.ssl.endpoint.identification.algorithm';
    const tokenArgs = ['--set', `admin.token=\${env:HEADGATE_ADMIN_TOKEN}`];
    for (const [admin, empty, otherArgs] of [
      [{}, '', []],
      [TOKENS, ' ', tokenArgs],
    ] as const) {
      const settings = { [check]: empty, 'admin.allowed.hosts': [] };
      const values = { ...TLS_BROKERS, tls: { secretName: 'tls' }, admin, settings };
      const manifest = await renderChart(values);
      const { args, env } = containerOf(manifest);
      const emptyArgs = ['--set', 'admin.allowed.hosts=', '--set', `${check}=`];
      expect(args).to.deep.equal(['serve', ...otherArgs, ...emptyArgs]);
      expect(env.filter(({ value }) => value?.trim() === '')).to.deep.equal([]);
      expect(await podSettings(manifest, SECRETS)).to.include({ [check]: '' });
    }
  });

  it('needs no token while a client can connect without a certificate', async () => {
    const monitoring = { ...POD_MONITOR, scrapeAnnotations: true };
    expect(await tokensOf({ tls: CERTIFICATES_ASKED, monitoring })).to.deep.equal([
      '127.0.0.1',
      undefined,
    ]);
  });

  it("serves the admin port without the clients' certificate", async () => {
    const manifest = await renderChart({ tls: { secretName: 'tls' }, admin: TOKENS });
    expect((await podSettings(manifest, SECRETS))['admin.ssl.certificate.location']).to.equal(
      undefined,
    );
  });

  it('selects only the pods of its own release', async () => {
    const values = { admin: TOKENS, monitoring: POD_MONITOR };
    for (const [release, app] of Object.entries({ headgate: 'headgate', b: 'b-headgate' })) {
      const manifest = await renderChart(values, { release });
      const selectors = manifest.map(({ kind, spec }) =>
        kind === 'Service' ? spec.selector : spec.selector.matchLabels,
      );
      expect(selectors).to.deep.equal(Array(5).fill({ app }));
      const { labels } = findObject(manifest, 'Deployment', app).spec.template.metadata;
      expect(labels).to.include({ app });
    }
  });

  it('has Prometheus scrape the metrics port, under the job that the alerts expect', async () => {
    const podMonitor = { enabled: true, labels: { release: 'prometheus' } };
    const manifest = await renderChart({
      monitoring: { scrapeAnnotations: true, podMonitor },
      podAnnotations: { team: 'streams' },
    });
    const { annotations, labels } = findObject(manifest, 'Deployment').spec.template.metadata;
    expect(annotations).to.deep.equal({
      'prometheus.io/scrape': 'true',
      'prometheus.io/port': '10094',
      team: 'streams',
    });
    const { metadata, spec } = findObject(manifest, 'PodMonitor');
    expect(metadata.labels).to.include(podMonitor.labels);
    expect(spec).to.deep.include({ podMetricsEndpoints: [{ port: 'metrics' }] });
    expect(labels[spec.jobLabel]).to.equal('headgate');
  });

  it('passes large numbers, false, zero, lists and dollar signs on unchanged', async () => {
    const settings = {
      'journal.max.bytes': 10_000_000_000,
      'drain.enable': false,
      'metrics.groups.max': 0,
      'assignor.threads': 2,
    };
    const username = 'a$(NAMESPACE)$$"b';
    const manifest = await renderChart({
      sasl: { ...SASL, username },
      settings: { ...settings, 'admin.allowed.hosts': ['a', 'b'], 'log.level': null },
    });
    expect(await podSettings(manifest, SECRETS)).to.deep.include({
      ...settings,
      'upstream.sasl.username': username,
      'admin.allowed.hosts': ['a', 'b'],
      'log.level': 'info',
    });
  });

  it('takes lists and settings from --set, and extends the grace period for a longer stop', async () => {
    const flags = [
      'brokers.bootstrapServers={a:9092,[::1]:9093}',
      'brokers.nodeIds={7,40}',
      'settings.stop\\.timeout\\.ms=1200000',
      'replicas=5',
      'image.tag=1.2.3',
    ].flatMap((value) => ['--set', value]);
    const manifest = await renderChart({}, { flags });
    expect(await podSettings(manifest, SECRETS)).to.deep.include({
      'upstream.bootstrap.servers': [
        { host: 'a', port: 9_092 },
        { host: '::1', port: 9_093 },
      ],
      'stop.timeout.ms': 1_200_000,
    });
    const { replicas, template } = findObject(manifest, 'Deployment').spec;
    expect([replicas, template.spec.terminationGracePeriodSeconds]).to.deep.equal([5, 1_220]);
    expect(containerOf(manifest).image).to.equal('registry.example.com/headgate:1.2.3');
    const { ports } = findObject(manifest, 'Service').spec;
    expect(ports.map(({ port }) => port)).to.deep.equal([...range(9_092, 33), 9_133]);
  });

  for (const [values, message] of REFUSALS) {
    it(`refuses ${JSON.stringify(values)}`, async () => {
      const outcome = await renderChart(values).then(() => 'The values were accepted.', String);
      expect(outcome).to.match(/cannot work|don't meet the specifications/);
      expect(outcome).to.match(message);
    });
  }
});
