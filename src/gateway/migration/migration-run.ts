import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock, Log } from '../../../actors/ports.ts';
import type { ApiError } from '../../../machines/model/errors.ts';
import type { Group } from '../../../machines/model/group.ts';
import { sleep } from '../../lib/clock.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { rejection } from '../../upstream/upstream-error.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { toFailure } from '../placeholder/failure.ts';
import type { GroupOwnership } from '../placeholder/placeholder.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import type { JoinOutcome } from '../placeholder/requests.ts';
import {
  describeMembership,
  type UpstreamMember,
  type UpstreamMembership,
} from '../placeholder/upstream-group.ts';
import { groupBlocker } from './blockers.ts';
import type { ClassicObserver } from './classic-observer.ts';
import type { RequestGate } from './request-gate.ts';
import type { Blocker } from './status.ts';

export type RunDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator' | 'requestCoordinator'>;
  readonly placeholders: Placeholders;
  readonly ownership?: GroupOwnership | undefined;
  readonly observer: ClassicObserver;
  readonly gate: RequestGate;
  readonly clock: Clock;
  readonly warnings: Pick<Log, 'warn'>;
};

/** A run is `blocked` if it changed nothing, and `aborted` if it undid its changes. */
export type RunResult = {
  readonly outcome: 'completed' | 'blocked' | 'aborted';
  readonly blockers: readonly Blocker[];
};

export const COMPLETED: RunResult = { outcome: 'completed', blockers: [] };

const POLL_FIRST_MS = 5;
const POLL_MAX_MS = 100;
const RETRY_MAX_MS = 2_000;

/**
 * The operations from which one takeover or hand-back is built. After {@link cancel}, they all
 * throw, so that the run cannot disturb the next owner of the group.
 */
export class MigrationRun {
  readonly groupId: string;
  readonly deps: RunDependencies;
  /** What the run is currently waiting for. */
  blockers: readonly Blocker[] = [];
  readonly #abort = new AbortController();

  constructor(groupId: string, deps: RunDependencies) {
    this.groupId = groupId;
    this.deps = deps;
  }

  get isCancelled(): boolean {
    return this.#abort.signal.aborted;
  }

  get group(): Group | undefined {
    return this.#active.coordinator().view(this.groupId)?.group;
  }

  get placeholders(): Placeholders {
    return this.#active.placeholders;
  }

  get commands(): GroupCoordinator['migration'] {
    return this.#active.coordinator().migration;
  }

  cancel(): void {
    this.#abort.abort();
  }

  /**
   * Repeats an idempotent step until it returns a value. Failures are retried for as long as this
   * instance serves the group, because undoing a migration would need the cluster and the store too.
   */
  async until<T>(step: () => Promise<T | undefined>): Promise<T> {
    const { groupId } = this;
    for (let delayMs = POLL_FIRST_MS; ; delayMs *= 2) {
      try {
        const result = await step();
        this.blockers = this.blockers.filter(({ kind }) => kind !== 'failure');
        if (result !== undefined) return result;
        delayMs = Math.min(delayMs, POLL_MAX_MS);
      } catch (error) {
        const { reason } = toFailure(groupId, error);
        this.#active.warnings.warn(
          { groupId, reason },
          'A migration step failed and will be retried',
        );
        this.blockers = [failureBlocker(reason)];
        delayMs = Math.min(delayMs, RETRY_MAX_MS);
      }
      await sleep(this.#active.clock, delayMs);
    }
  }

  /** Repeats a command until it is durable, or until the group has left its current phase. */
  async store(command: () => Promise<ApiError | undefined>): Promise<void> {
    const phase = this.group?.migration?.phase;
    await this.until(async () => {
      const error = await command();
      if (error !== undefined && this.group?.migration?.phase === phase) throw error;
      return true;
    });
  }

  describe(): Promise<UpstreamMembership> {
    return describeGroup(this.#active, this.groupId);
  }

  /** Joins a placeholder that classic Streams members can share the upstream group with. */
  async joinOpen(): Promise<JoinOutcome> {
    await this.#active.ownership?.confirm(this.groupId);
    return this.placeholders.joiner.joinOpen(this.groupId);
  }

  /** Removes members from the upstream group. Members that have already left are ignored. */
  async remove(
    members: readonly Pick<UpstreamMember, 'memberId' | 'groupInstanceId'>[],
    reason: string,
  ): Promise<void> {
    const { groupId } = this;
    await this.#active.ownership?.confirm(groupId);
    const { errorCode } = await this.#active.upstream.requestCoordinator(groupId, 'LeaveGroup', {
      groupId,
      members: members.map(({ memberId, groupInstanceId }) => ({
        memberId,
        groupInstanceId,
        reason,
      })),
    });
    if (errorCode !== ERROR_CODES.NONE) throw rejection('LeaveGroup', errorCode);
  }

  /** Removes this gateway's placeholder, and waits until the cluster no longer lists it. */
  removePlaceholder(reason: string): Promise<UpstreamMembership> {
    return this.until(async () => {
      const group = await this.describe();
      if (group.placeholder === undefined || group.placeholder.isForeign) return group;
      await this.remove([group.placeholder], reason);
      return undefined;
    });
  }

  get #active(): RunDependencies {
    this.#abort.signal.throwIfAborted();
    return this.deps;
  }
}

/** @throws UpstreamError */
export function describeGroup(
  { upstream, placeholders }: Pick<RunDependencies, 'upstream' | 'placeholders'>,
  groupId: string,
): Promise<UpstreamMembership> {
  const owner = placeholders.joiner.owner(groupId);
  return upstream.withCoordinator(groupId, (coordinator) => describeMembership(coordinator, owner));
}

export function failureBlocker(reason: string): Blocker {
  return groupBlocker('failure', `${reason.replace(/\.$/, '')}.`, null);
}

/** Explains why the coordinator has refused to import a classic group, if it has. */
export function importBlockers(error: ApiError | undefined): readonly Blocker[] {
  if (error === undefined) return [];
  const text = error.text ?? `The group cannot be stored: ${error.error}`;
  return [
    error.error === 'INVALID_REQUEST'
      ? groupBlocker('incompatible', text, null)
      : failureBlocker(text),
  ];
}

/** Explains why the placeholder cannot join. Throws instead if a retry may succeed. */
export function joinBlocker(outcome: Exclude<JoinOutcome, { kind: 'joined' }>): Blocker {
  if (outcome.kind === 'unavailable') throw new Error(outcome.reason);
  return failureBlocker(
    outcome.kind === 'fenced'
      ? 'Another gateway has taken over the group'
      : `The placeholder cannot join: ${outcome.reason}`,
  );
}
