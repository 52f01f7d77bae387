import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';

type Call = { readonly method: string; readonly args: readonly unknown[] };

/** A steady-state heartbeat response, with no new assignment. */
export const IDLE_RESPONSE: HeartbeatResponse = {
  error: 'NONE',
  errorMessage: null,
  memberId: 'm',
  memberEpoch: 2,
  heartbeatIntervalMs: 5_000,
  acceptableRecoveryLag: 10_000n,
  taskOffsetIntervalMs: 60_000,
  statuses: [],
  activeTasks: null,
  standbyTasks: null,
  warmupTasks: null,
  endpointInformationEpoch: 0,
  partitionsByUserEndpoint: null,
  topologyDescriptionRequired: false,
};

/** A coordinator that records its calls and delegates to stubs. An unstubbed method throws. */
export function fakeGroupCoordinator(stubs: Partial<GroupCoordinator>): {
  readonly coordinator: GroupCoordinator;
  readonly calls: readonly Call[];
} {
  const calls: Call[] = [];
  const coordinator = new Proxy(stubs, {
    get: (target, method) => {
      const stub: unknown = Reflect.get(target, method);
      if (typeof stub === 'object') return stub;
      return (...args: readonly unknown[]) => {
        calls.push({ method: String(method), args });
        if (typeof stub !== 'function')
          throw new Error(`GroupCoordinator.${String(method)} is not stubbed`);
        return stub(...args);
      };
    },
  });
  return { coordinator: coordinator as GroupCoordinator, calls };
}
