import type { AuthenticationFailure } from '../../../src/security/security-recorder.ts';
import type { Session } from '../../../src/security/session.ts';
import { bindHandler } from '../../../src/server/api-handler.ts';
import { Capacity } from '../../../src/server/capacity.ts';
import { openListener } from '../../../src/server/listener.ts';
import { composePipeline } from '../../../src/server/pipeline.ts';
import { AuthenticationGate } from '../../../src/server/security/listener/authentication-gate.ts';
import type { SaslBackend } from '../../../src/server/security/listener/sasl-backend.ts';
import {
  TlsAcceptor,
  type TlsAcceptorOptions,
} from '../../../src/server/security/listener/tls-acceptor.ts';
import { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { serving, TEST_LIMITS } from '../server/open-server.ts';

export const AUTHENTICATION_TIMEOUT_MS = 10_000;

export type SecureListener = Awaited<ReturnType<typeof openSecureListener>>;

/**
 * Opens a listener with a manual clock. `served` has the session of each ListGroups that it handled,
 * and JoinGroup takes as long as its rebalance timeout.
 */
export async function openSecureListener(options: {
  readonly backend?: SaslBackend;
  readonly tls?: Pick<TlsAcceptorOptions, 'context' | 'clientAuth'>;
  readonly connectionsMax?: number;
}) {
  const { backend, tls, connectionsMax = TEST_LIMITS.connectionsMax } = options;
  const clock = new ManualClock();
  const log = new RecordingLogger();
  const capacity = new Capacity(clock, log);
  const served: Session[] = [];
  const failures: AuthenticationFailure[] = [];
  const recorder = {
    authenticationFailed: (failure: AuthenticationFailure) => failures.push(failure),
    denied() {},
  };
  const shared = { clock, recorder, timeoutMs: AUTHENTICATION_TIMEOUT_MS };
  const gate = new AuthenticationGate({
    ...shared,
    mechanisms: ['PLAIN', 'SCRAM-SHA-256', 'OAUTHBEARER'],
  });
  const handlers = new Map([
    bindHandler('ApiVersions', () => ({})),
    bindHandler(
      'JoinGroup',
      ({ rebalanceTimeoutMs }) =>
        new Promise((resolve) => clock.after(rebalanceTimeoutMs, () => resolve({}))),
    ),
    bindHandler('ListGroups', (_, { connection }) => {
      served.push(connection.session);
      return {};
    }),
  ]);
  const listener = await openListener({
    host: '127.0.0.1',
    port: 0,
    info: (bound) => ({ nodeId: 1, ...bound }),
    dispatch: serving(
      composePipeline({ authentication: backend && gate.stage(backend), local: () => handlers }),
    )(log),
    limits: { ...TEST_LIMITS, connectionsMax },
    gate: backend && gate,
    tls: tls && new TlsAcceptor({ ...shared, ...tls }),
    recorder,
    capacity,
    clock,
    log,
  });
  const stop = () => Promise.all([listener.stop(0), clock.advance(0)]);
  return { port: listener.port, clock, gate, log, capacity, served, failures, stop };
}
