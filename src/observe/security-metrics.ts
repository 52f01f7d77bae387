import { Counter, Gauge, type Registry } from 'prom-client';
import {
  FAILURE_REASONS,
  PORT_KINDS,
  type PortKind,
  type SecurityRecorder,
} from '../security/security-recorder.ts';
import { addGauge } from './gauges.ts';

type Reloading = { readonly isStale: boolean };
type Certificate = Reloading & { readonly current: { readonly expiresAtMs: number } };

export type WatchedFile =
  'users' | 'acls' | 'admin_token' | 'peer_secret' | 'upstream_credentials' | 'client_keys';

export type SecurityMetrics = SecurityRecorder & {
  watchCertificate(port: PortKind, certificate: Certificate): void;
  watchExpiry(port: 'upstream' | 'client_keys', expiresAtMs: () => number): void;
  watchFile(name: WatchedFile, file: Reloading): void;
  watchDifferingPeers(count: () => number): void;
};

export function securityMetrics(registry: Registry): SecurityMetrics {
  const registers = [registry];
  const failures = new Counter({
    name: 'headgate_authentication_failures_total',
    help: 'Failed TLS handshakes, SASL exchanges and token checks, by port and reason',
    labelNames: ['port', 'reason'],
    registers,
  });
  const denials = new Counter({
    name: 'headgate_authorization_denials_total',
    help: 'Operations that Headgate denied, by resource type',
    labelNames: ['resource'],
    registers,
  });
  // Prometheus sees the first increase of a series only if the series starts at zero.
  for (const port of PORT_KINDS) {
    for (const reason of FAILURE_REASONS) failures.inc({ port, reason }, 0);
  }
  for (const resource of ['group', 'topic', 'cluster']) denials.inc({ resource }, 0);

  const expiries = new Map<string, () => number>();
  new Gauge({
    name: 'headgate_certificate_expiry_timestamp_seconds',
    help: 'When the TLS certificate in use expires, by port',
    labelNames: ['port'],
    registers,
    collect() {
      for (const [port, expiresAtMs] of expiries) this.set({ port }, expiresAtMs() / 1000);
    },
  });
  const files = new Map<string, Reloading>();
  new Gauge({
    name: 'headgate_security_file_stale',
    help: '1 if a certificate, credential, users or ACL file cannot be reloaded and an older version is in use',
    labelNames: ['file'],
    registers,
    collect() {
      for (const [file, { isStale }] of files) this.set({ file }, Number(isStale));
    },
  });
  let countDifferingPeers = () => 0;
  addGauge(
    registry,
    {
      name: 'headgate_peers_with_other_security',
      help: 'Connected instances whose relayed clients the cluster identifies differently from those of this instance',
    },
    () => countDifferingPeers(),
  );
  return {
    watchDifferingPeers(count) {
      countDifferingPeers = count;
    },
    authenticationFailed: ({ port, reason }) => failures.inc({ port, reason }),
    denied: ({ resourceType }) => denials.inc({ resource: resourceType.toLowerCase() }),
    watchCertificate(port, certificate) {
      expiries.set(port, () => certificate.current.expiresAtMs);
      files.set(`${port}_certificate`, certificate);
    },
    watchExpiry: (port, expiresAtMs) => void expiries.set(port, expiresAtMs),
    watchFile: (name, file) => void files.set(name, file),
  };
}
