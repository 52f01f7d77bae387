import {
  decideDrain,
  decideUndrain,
  refuseIfUnsafe,
  unknownGroup,
} from '../machines/drain/drain.ts';
import { computeDrainProgress, type ProgressQuery } from '../machines/drain/progress.ts';
import type { DrainOutcome, DrainRefusal, DrainRequest } from '../machines/model/drain.ts';
import { ApiError, type ErrorName } from '../machines/model/errors.ts';
import type { DrainCoordinator } from './group-coordinator.ts';
import type { Router, RouterOptions } from './router.ts';

type Groups = Pick<Router, 'decide' | 'view' | 'streamsGroup' | 'silenceMs'>;

/** A step covers one member or one process. */
const STEPS_PER_TURN = 25;

/** Implements {@link DrainCoordinator} with decisions in the group's shard. */
export class DrainRouter implements DrainCoordinator {
  readonly #groups: Groups;
  readonly #options: Pick<RouterOptions, 'behaviour' | 'settings' | 'clock'>;

  constructor(groups: Groups, options: RouterOptions) {
    this.#groups = groups;
    this.#options = options;
  }

  start(request: DrainRequest): Promise<DrainOutcome> {
    return this.#decide(request, decideDrain);
  }

  undo(request: DrainRequest): Promise<DrainOutcome> {
    return this.#decide(request, decideUndrain);
  }

  async progress(groupId: string, query: ProgressQuery = {}): Promise<DrainOutcome> {
    const outcome = await this.#measure(groupId, query);
    const group = this.#groups.view(groupId)?.group;
    const { behaviour, settings } = this.#options;
    const context = { behaviour, settings: settings.group(groupId) };
    return (group && refuseIfUnsafe({ group, context })) ?? outcome;
  }

  async #measure(groupId: string, query: ProgressQuery): Promise<DrainOutcome> {
    // A shard that is not loaded has no groups, which must not look as if a process had left.
    const { error } = await this.#groups.streamsGroup(groupId);
    if (error !== 'NONE') return unavailable(groupId, error);
    const view = this.#groups.view(groupId);
    if (view === undefined) return unknownGroup(groupId);
    const { behaviour, settings, clock } = this.#options;
    const work = computeDrainProgress(view, query, {
      behaviour,
      settings: settings.group(groupId),
      nowMs: clock.nowMs(),
      ownDelayMs: view.ownDelayMs,
      grantObstacle: view.grantObstacle,
    });
    for (let steps = 1; ; steps++) {
      const { done, value } = work.next();
      if (done === true) return value;
      if (steps % STEPS_PER_TURN === 0) await new Promise<void>((resolve) => clock.soon(resolve));
    }
  }

  async #decide(request: DrainRequest, decide: typeof decideDrain): Promise<DrainOutcome> {
    const { groupId, activeOnly } = request;
    const decision = await this.#groups.decide(groupId, 'drain', (entry, context) =>
      decide(entry, request, context, (memberId) => this.#groups.silenceMs(groupId, memberId)),
    );
    if (decision instanceof ApiError) return unavailable(groupId, decision.error);
    if (decision.kind === 'refused') return decision;
    const { processIds, isProtected } = decision;
    const outcome = await this.#measure(groupId, { processIds, activeOnly });
    return isProtected && outcome.kind === 'progress' ? { ...outcome, isProtected } : outcome;
  }
}

function unavailable(groupId: string, error: ErrorName): DrainRefusal {
  const message = `Group "${groupId}" is unavailable (${error}). Try again.`;
  return { kind: 'refused', reason: 'unavailable', message };
}
