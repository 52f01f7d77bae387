/** Valid values for the chart, and the Secrets that they name. */

import type { SettingValues } from '../../../src/config/definitions.ts';
import { createAuthority } from '../security/certificates.ts';
import type { Secrets } from './pod.ts';

const authority = createAuthority();
const { cert, key } = authority.issue('headgate');

export const SECRETS = {
  headgate: {
    'peer-secret': 'peer-0123456789abcdef',
    'admin-token': 'admin-0123456789abcdef',
    'read-token': 'read-0123456789abcdef',
    'previous-token': 'previous-0123456789abcdef',
  },
  tls: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert },
  kafka: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert, password: 'pa$$word\n' },
} as const satisfies Secrets;

export const SASL = {
  mechanism: 'SCRAM-SHA-512',
  username: 'headgate',
  passwordSecret: { name: 'kafka' },
};
export const TOKENS = {
  tokenSecret: { name: 'headgate' },
  readTokenSecret: { name: 'headgate' },
};

export const PLATFORM_VALUES = {
  enabled: true,
  image: { pullPolicy: 'Always' },
  tls: { secretName: 'tls' },
  commonLabels: { team: 'streams' },
  podLabels: { mesh: 'none' },
  service: {
    type: 'LoadBalancer',
    annotations: { internal: 'true' },
    loadBalancerSourceRanges: ['10.0.0.0/8', '2001:db8::/32'],
  },
  settings: { 'advertised.host': 'headgate.example.com' },
  serviceAccount: { create: true },
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        {
          topologyKey: 'kubernetes.io/hostname',
          labelSelector: { matchLabels: { app: 'headgate' } },
        },
      ],
    },
  },
  priorityClassName: 'system-cluster-critical',
  podSecurityContext: { runAsUser: 20_000 },
  securityContext: { readOnlyRootFilesystem: false },
  extraEnv: [{ name: 'NODE_OPTIONS', value: '--max-old-space-size=1024' }],
  extraVolumes: [{ name: 'plugins', configMap: { name: 'plugins' } }],
  extraVolumeMounts: [{ name: 'plugins', mountPath: '/opt/plugins' }],
};

type Variant = { readonly values: object; readonly settings: Partial<SettingValues> };

/** Additions to the example's values, and some of the settings that they must give. */
export const VARIANTS: Readonly<Record<string, Variant>> = {
  plaintext: {
    values: { monitoring: { scrapeAnnotations: true } },
    settings: { 'security.protocol': 'PLAINTEXT', 'admin.host': '127.0.0.1' },
  },
  'SASL in a service mesh': {
    values: {
      sasl: SASL,
      brokers: { tls: { enabled: true } },
      admin: { readTokenSecret: TOKENS.readTokenSecret },
      settings: { 'gateway.allow.plaintext.clients': true },
      secretSettings: { 'admin.previous.token': { name: 'headgate', key: 'previous-token' } },
    },
    settings: {
      'security.protocol': 'SASL_PLAINTEXT',
      'upstream.security.protocol': 'SASL_SSL',
      'admin.host': '127.0.0.1',
    },
  },
  'other ports and high node ids': {
    values: {
      ports: { bootstrap: 19_092, peer: 19_091, admin: 8_080, metrics: 8_081 },
      brokers: { nodeIds: [1_000_001, 1_000_003], firstNodeId: 1_000_001 },
    },
    settings: {
      ...{ port: 19_092, 'ha.peer.port': 19_091, 'admin.port': 8_080, 'metrics.port': 8_081 },
      'gateway.first.node.id': 1_000_001,
    },
  },
  'client certificates on both sides': {
    values: {
      tls: { secretName: 'tls', clientAuth: 'required', clientCaSecret: { name: 'tls' } },
      brokers: { tls: { enabled: true, caSecret: { name: 'kafka' }, clientSecretName: 'kafka' } },
      settings: { 'gateway.allow.shared.identity': true },
    },
    settings: {
      'security.protocol': 'SSL',
      'ssl.client.auth': 'required',
      'upstream.security.protocol': 'SSL',
    },
  },
  "a platform team's values": {
    values: PLATFORM_VALUES,
    settings: { 'advertised.host': 'headgate.example.com' },
  },
  OAuth: {
    values: {
      sasl: { mechanism: 'OAUTHBEARER' },
      settings: {
        'upstream.sasl.oauthbearer.token.endpoint.url': 'https://login.example.com/token',
        'upstream.sasl.oauthbearer.client.credentials.client.id': 'headgate',
      },
      secretSettings: {
        'upstream.sasl.oauthbearer.client.credentials.client.secret': {
          name: 'kafka',
          key: 'password',
        },
      },
    },
    settings: { 'security.protocol': 'SASL_PLAINTEXT', 'upstream.sasl.mechanism': 'OAUTHBEARER' },
  },
  'TLS, SASL, tokens and scheduling': {
    values: {
      image: { pullSecrets: ['registry'] },
      tls: { secretName: 'tls' },
      brokers: { tls: { enabled: true, caSecret: { name: 'kafka' } } },
      sasl: SASL,
      admin: TOKENS,
      secretSettings: {
        'admin.previous.token': { name: 'headgate', key: 'previous-token' },
        'admin.ssl.certificate.location': { name: 'tls', key: 'tls.crt' },
        'admin.ssl.key.location': { name: 'tls', key: 'tls.key' },
      },
      nodeSelector: { pool: 'kafka' },
      tolerations: [{ key: 'kafka', operator: 'Exists' }],
    },
    settings: {
      'security.protocol': 'SASL_SSL',
      'upstream.security.protocol': 'SASL_SSL',
      'admin.host': '0.0.0.0',
    },
  },
};
