import { Counter, Gauge, type Registry } from 'prom-client';
import {
  FAILURE_REASONS,
  PORT_KINDS,
  type PortKind,
  type SecurityRecorder,
} from '../security/security-recorder.ts';

type Reloading = { readonly isStale: boolean };
type Certificate = Reloading & { readonly current: { readonly expiresAtMs: number } };

export type SecurityMetrics = SecurityRecorder & {
  watchCertificate(port: PortKind, certificate: Certificate): void;
  watchFile(name: 'users' | 'acls', file: Reloading): void;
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

  const certificates = new Map<PortKind, Certificate>();
  new Gauge({
    name: 'headgate_certificate_expiry_timestamp_seconds',
    help: 'When the TLS certificate in use expires, by port',
    labelNames: ['port'],
    registers,
    collect() {
      for (const [port, { current }] of certificates)
        this.set({ port }, current.expiresAtMs / 1000);
    },
  });
  const files = new Map<string, Reloading>();
  new Gauge({
    name: 'headgate_security_file_stale',
    help: '1 if a certificate, users or ACL file cannot be reloaded and an older version is in use',
    labelNames: ['file'],
    registers,
    collect() {
      for (const [file, { isStale }] of files) this.set({ file }, Number(isStale));
    },
  });
  return {
    authenticationFailed: ({ port, reason }) => failures.inc({ port, reason }),
    denied: ({ resourceType }) => denials.inc({ resource: resourceType.toLowerCase() }),
    watchCertificate(port, certificate) {
      certificates.set(port, certificate);
      files.set(`${port}_certificate`, certificate);
    },
    watchFile: (name, file) => void files.set(name, file),
  };
}
