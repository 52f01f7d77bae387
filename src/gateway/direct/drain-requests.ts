import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import type { DrainOutcome, DrainRefusal } from '../../../machines/model/drain.ts';
import type { Config } from '../../config/config.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { DrainResult } from '../../wire/direct-mode.ts';

export type DrainRequestsDependencies = {
  readonly coordinator: () => Pick<GroupCoordinator, 'view' | 'drains'>;
  readonly config: Pick<Config, 'coordinator'>;
  readonly clock: Clock;
};

/** A heartbeat's response may carry tasks, so it waits no longer for the result. */
const WAIT_MAX_MS = 1_000;
const DRAINING: DrainResult = { state: 'draining' };
const SUSPENDED_TEXT = 'The drain is suspended, because no other process can take the tasks.';
/** The shard or the member has just gone. The next heartbeat finds out where. */
const PASSING_REASONS: readonly DrainRefusal['reason'][] = [
  'unavailable',
  'unknownGroup',
  'unknownProcess',
];

/**
 * Drains the process of a member that asks for it in its heartbeats. Each of its threads keeps
 * asking, so they share one result per handover interval.
 */
export class DrainRequests {
  readonly #deps: DrainRequestsDependencies;
  /** By group and process. */
  readonly #results = new Map<string, Promise<DrainResult>>();

  constructor(deps: DrainRequestsDependencies) {
    this.#deps = deps;
  }

  /** Call this only after the coordinator has accepted the member's heartbeat. */
  async answer(groupId: string, memberId: string): Promise<DrainResult> {
    const { coordinator, clock } = this.#deps;
    const processId = coordinator().view(groupId)?.group.members.get(memberId)?.processId;
    if (processId === undefined) return DRAINING;
    const key = JSON.stringify([groupId, processId]);
    const result = this.#results.get(key) ?? this.#start(key, groupId, processId);
    return (await withTimeout(clock, WAIT_MAX_MS, result)) ?? DRAINING;
  }

  #start(key: string, groupId: string, processId: string): Promise<DrainResult> {
    const { coordinator, config, clock } = this.#deps;
    const interval = new Promise<void>((resolve) =>
      clock.after(config.coordinator.handoverHeartbeatIntervalMs, resolve),
    );
    const selectors = [{ kind: 'processId', value: processId }] as const;
    const result = coordinator()
      .drains.start({
        groupId,
        selectors,
        activeOnly: true,
        checksProtection: true,
        isStopping: true,
      })
      .then(toResult);
    this.#results.set(key, result);
    void Promise.allSettled([result, interval]).then(() => this.#results.delete(key));
    return result;
  }
}

function toResult(outcome: DrainOutcome): DrainResult {
  if (outcome.kind === 'refused') {
    const { reason, message } = outcome;
    return PASSING_REASONS.includes(reason) ? DRAINING : { state: 'refused', message };
  }
  const state = outcome.processes[0]?.state;
  if (state === 'suspended') return { state: 'refused', message: SUSPENDED_TEXT };
  if (state === 'safe') return { state };
  return outcome.isProtected ? { state: 'draining', isProtected: true } : DRAINING;
}
