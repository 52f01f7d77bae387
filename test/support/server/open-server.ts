import type { Dispatch, Handler, ListenerInfo } from '../../../src/server/dispatch.ts';
import { createDispatch } from '../../../src/server/dispatch.ts';
import type { Listener, ListenerLimits } from '../../../src/server/listener.ts';
import { openListener } from '../../../src/server/listener.ts';
import { apis } from '../../../src/wire/apis.ts';
import { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';

export const TEST_LIMITS: ListenerLimits = {
  requestsInFlightMax: 100,
  requestBytesMax: 104_857_600,
  unsentBytesMax: 256 * 1024,
  idleMs: 600_000,
  frameCompletionMs: 30_000,
  connectionsMax: 1_000,
};

export type OpenServer = {
  readonly listener: Listener;
  readonly port: number;
  readonly clock: ManualClock;
  readonly log: RecordingLogger;
};

/** Opens a listener on a free loopback port, with a manual clock. */
export async function openServer(
  dispatch: (log: RecordingLogger) => Dispatch,
  limits: Partial<ListenerLimits> = {},
  nodeId: ListenerInfo['nodeId'] = 1,
): Promise<OpenServer> {
  const clock = new ManualClock();
  const log = new RecordingLogger();
  const listener = await openListener({
    host: '127.0.0.1',
    port: 0,
    info: ({ host, port }) => ({ nodeId, host, port }),
    dispatch: dispatch(log),
    limits: { ...TEST_LIMITS, ...limits },
    clock,
    log,
  });
  return { listener, port: listener.port, clock, log };
}

/** Returns a dispatcher factory that accepts every API version that the codec supports. */
export function serving(
  handlers: ReadonlyMap<number, Handler>,
): (log: RecordingLogger) => Dispatch {
  const versions = new Map(
    Object.values(apis).map((api) => [api.key, { min: api.minVersion, max: api.maxVersion }]),
  );
  return (log) => createDispatch({ handlers, versions: () => versions, log });
}
