import { emptyGroupEntry, newTransientState } from '../../machines/model/empty.ts';
import { ApiError } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import { resolveBehaviour } from '../../machines/model/profile.ts';
import type { TopicsView } from '../../machines/model/topics.ts';
import { apply } from '../../machines/state/apply.ts';
import type {
  Client as Asker,
  HeartbeatRequest,
  HeartbeatResponse,
} from '../../machines/state/commands.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import type {
  DecisionContext,
  DeferredHeartbeat,
  Effect,
  GroupDecision,
  RunOutcome,
} from '../../machines/state/decision.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import { runAssignor } from '../support/assignors/run-assignor.ts';
import {
  COORDINATOR_SETTINGS,
  GROUP_ID,
  GROUP_SETTINGS,
} from '../support/machines/in-memory-coordinator.ts';
import { topicsOf } from '../support/machines/topology-samples.ts';
import { recordKey } from '../support/store/group-records.ts';
import { partitionCounts, type Setup } from './setup.ts';
import type { Coordinator, RunOut } from './world.ts';

/** The assignment interval, and the amount by which one clock step advances time. */
export const INTERVAL_MS = 1000;
/** Allows the current run plus one that was abandoned or belongs to an earlier incarnation. */
export const RUNS_OUT_MAX = 2;

/** A response to the request of this step or to an earlier, deferred request. */
export type Sent = {
  readonly memberId: string;
  readonly answer: HeartbeatResponse;
  readonly to: 'asker' | 'waiter';
};

/** The result of one coordinator step. */
export type Outcome = {
  readonly coordinator: Coordinator;
  readonly sent: readonly Sent[];
  readonly records: readonly GroupRecord[];
  /** The assignor runs that completed or failed. */
  readonly ended: readonly RunOut[];
  /** Whether the response to this step's request was deferred. */
  readonly held: boolean;
};

/** Executes one step for the group, as its shard would. Create a new instance for each step. */
export class Play {
  #now: Coordinator;
  readonly #setup: Setup;
  readonly #sent: Sent[] = [];
  readonly #records: GroupRecord[] = [];
  readonly #ended: RunOut[] = [];
  #held = false;

  constructor(setup: Setup, coordinator: Coordinator) {
    this.#setup = setup;
    this.#now = coordinator;
  }

  done(): Outcome {
    return {
      coordinator: this.#now,
      sent: this.#sent,
      records: this.#records,
      ended: this.#ended,
      held: this.#held,
    };
  }

  heartbeat(request: HeartbeatRequest): Outcome {
    const { memberId } = request;
    const asker: Asker = { clientId: memberId, clientHost: '/127.0.0.1', apiVersion: 1 };
    try {
      const { heartbeat } = this.#setup.decisions;
      const decision = heartbeat(this.#slotOrNone, request, asker, this.#context());
      this.#execute(decision);
      const { reply } = decision;
      if (reply.kind === 'response') this.#send(memberId, reply.value, 'asker');
      else this.#park(reply.deferred);
      this.#endWaitOfTheGone();
    } catch (cause) {
      if (!(cause instanceof ApiError)) throw cause;
      this.#send(memberId, heartbeatErrorResponse(cause.error, cause.text), 'asker');
    }
    return this.done();
  }

  sessionExpired(memberId: string): Outcome {
    this.#change({ sessions: this.#now.sessions.filter((each) => each !== memberId) });
    const { sessionExpired } = this.#setup.decisions;
    return this.#quietly(sessionExpired(this.#slotOrNone, memberId, this.#context()));
  }

  rebalanceExpired(memberId: string): Outcome {
    const armedEpoch = this.#now.rebalances.get(memberId) ?? 0;
    this.#cancelRebalance(memberId);
    const { rebalanceExpired } = this.#setup.decisions;
    return this.#quietly(rebalanceExpired(this.#slotOrNone, memberId, armedEpoch, this.#context()));
  }

  initialDelayOver(): Outcome {
    this.#change({ delayRuns: false });
    const { initialDelayOver } = this.#setup.decisions;
    return this.#quietly(initialDelayOver(this.#slotOrNone, this.#context()));
  }

  /** Completes or fails a pending assignor run. */
  runOver(at: number, kind: RunOutcome['kind']): Outcome {
    const out = this.#now.runs[at];
    if (out === undefined) return this.done();
    this.#ended.push(out);
    this.#change({ runs: this.#now.runs.toSpliced(at, 1) });
    const { run, result } = out;
    const outcome: RunOutcome =
      kind === 'assigned'
        ? { kind, ...run, result }
        : { kind, incarnation: run.incarnation, run: run.run, reason: 'it broke' };
    const { parked, entry: slot } = this.#now;
    const isOurs = run.incarnation === slot.transient.incarnation;
    const waiter = isOurs && parked?.run === run.run ? parked : undefined;
    if (waiter !== undefined) this.#change({ parked: undefined });
    const { runOver } = this.#setup.decisions;
    const decision = runOver(this.#slotOrNone, outcome, waiter, this.#context());
    this.#execute(decision);
    if (waiter !== undefined && decision.reply.kind === 'response') {
      this.#answer(waiter, decision.reply.value);
    }
    return this.done();
  }

  waitOver(): Outcome {
    const { parked } = this.#now;
    if (parked !== undefined) this.#endWait(parked);
    return this.done();
  }

  delete(): Outcome {
    this.#execute(this.#setup.decisions.delete(this.#slotOrNone));
    return this.done();
  }

  /** Discards the in-memory state and replays the log. Pending assignor runs can still finish. */
  restart(): Outcome {
    const incarnation = this.#now.incarnation + 1;
    const loaded = slotOf(this.#now.log);
    const isThere = loaded.group !== undefined;
    this.#change({
      entry: isThere ? { ...loaded, transient: newTransientState(incarnation) } : loaded,
      incarnation,
      parked: undefined,
      sessions: [],
      rebalances: new Map(),
      delayRuns: false,
    });
    for (const effect of this.#setup.decisions.loaded(this.#now.entry, this.#context())) {
      this.#perform(effect);
    }
    return this.done();
  }

  /** Deletes or recreates the source topic. */
  turnSource(): Outcome {
    this.#change({ sourceExists: !this.#now.sourceExists });
    const { entry: slot } = this.#now;
    const transient = this.#setup.decisions.topicsChanged(slot, new Set(['in']));
    if (transient !== undefined) this.#change({ entry: { ...slot, transient } });
    return this.done();
  }

  passTime(): Outcome {
    this.#change({ nowMs: this.#now.nowMs + INTERVAL_MS });
    return this.done();
  }

  get #slotOrNone(): GroupEntry | undefined {
    const { entry: slot } = this.#now;
    return slot.group === undefined ? undefined : slot;
  }

  #context(): DecisionContext {
    const { incarnation, nowMs, sourceExists } = this.#now;
    return { ...fixedContext(this.#setup, sourceExists), nowMs, freshIncarnation: incarnation + 1 };
  }

  #change(part: Partial<Coordinator>): void {
    this.#now = { ...this.#now, ...part };
  }

  #send(memberId: string, answer: HeartbeatResponse, to: Sent['to']): void {
    this.#sent.push({ memberId, answer, to });
  }

  #answer({ request }: DeferredHeartbeat, answer: HeartbeatResponse | undefined): void {
    if (answer !== undefined) this.#send(request.memberId, answer, 'waiter');
  }

  #quietly(decision: GroupDecision<unknown> | undefined): Outcome {
    if (decision !== undefined) {
      this.#execute(decision);
      this.#endWaitOfTheGone();
    }
    return this.done();
  }

  #execute({ records, transient, effects }: GroupDecision<unknown>): void {
    const before = this.#now;
    this.#records.push(...records);
    let log = before.log;
    if (records.length > 0) {
      const next = new Map(log);
      for (const record of records) {
        if (record.value === null) next.delete(recordKey(record));
        else next.set(recordKey(record), record);
      }
      log = next;
    }
    this.#change({
      entry: { ...records.reduce(apply, before.entry), transient },
      log,
      incarnation: Math.max(before.incarnation, transient.incarnation),
    });
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    const { sessions, rebalances, runs } = this.#now;
    switch (effect.type) {
      case 'armSession':
        if (sessions.includes(effect.memberId)) return;
        this.#change({ sessions: [...sessions, effect.memberId] });
        return;
      case 'armRebalance':
        this.#change({
          rebalances: new Map(rebalances).set(effect.memberId, effect.memberEpoch),
        });
        return;
      case 'cancelRebalance':
        this.#cancelRebalance(effect.memberId);
        return;
      case 'cancelMember':
        this.#cancelRebalance(effect.memberId);
        this.#change({ sessions: sessions.filter((each) => each !== effect.memberId) });
        return;
      case 'armInitialDelay':
        this.#change({ delayRuns: true });
        return;
      case 'cancelInitialDelay':
        this.#change({ delayRuns: false });
        return;
      case 'startRun': {
        const { run } = effect;
        const out = { run, result: runAssignor(this.#setup.assignor, run.problem) };
        this.#change({ runs: [...runs, out].slice(-RUNS_OUT_MAX) });
        return;
      }
      case 'prepareRun':
      case 'createTopics':
        return;
    }
  }

  #cancelRebalance(memberId: string): void {
    const { rebalances } = this.#now;
    if (!rebalances.has(memberId)) return;
    const next = new Map(rebalances);
    next.delete(memberId);
    this.#change({ rebalances: next });
  }

  #park(held: DeferredHeartbeat): void {
    this.#held = true;
    const earlier = this.#now.parked;
    if (earlier !== undefined && earlier.run !== held.run) this.#endWait(earlier);
    const taken = this.#now.parked;
    this.#change({
      parked: {
        ...held,
        joined: held.joined || (taken?.joined ?? false),
        created: held.created || (taken?.created ?? false),
      },
    });
  }

  #endWait(held: DeferredHeartbeat): void {
    this.#change({ parked: undefined });
    const { waitOver } = this.#setup.decisions;
    const decision = waitOver(this.#slotOrNone, held, this.#context());
    this.#execute(decision);
    if (decision.reply.kind === 'response') this.#answer(held, decision.reply.value);
  }

  #endWaitOfTheGone(): void {
    const { parked, entry: slot } = this.#now;
    if (parked === undefined || slot.group?.members.has(parked.request.memberId)) return;
    this.#endWait(parked);
  }
}

/** Rebuilds the group from a compacted log. */
export function slotOf(log: Coordinator['log']): GroupEntry {
  return inKeyOrder(log).reduce(apply, emptyGroupEntry(GROUP_ID));
}

/** Returns the records in the order in which a key-value store would load them. */
export function inKeyOrder(log: Coordinator['log']): readonly GroupRecord[] {
  return [...log].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, record]) => record);
}

type FixedContext = Omit<DecisionContext, 'nowMs' | 'freshIncarnation'>;
const contexts = new WeakMap<Setup, Map<boolean, FixedContext>>();

/** The context is cached per setup because heartbeat handling compares settings by identity. */
function fixedContext(setup: Setup, sourceExists: boolean): FixedContext {
  const known = contexts.get(setup)?.get(sourceExists);
  if (known !== undefined) return known;
  const counts = partitionCounts(setup);
  if (!sourceExists) delete counts['in'];
  const topics: TopicsView = topicsOf(counts);
  const made: FixedContext = {
    settings: {
      ...GROUP_SETTINGS,
      numStandbyReplicas: setup.standbys,
      numWarmupReplicas: setup.warmups,
      initialRebalanceDelayMs: setup.initialDelay ? 3000 : 0,
      assignmentIntervalMs: setup.assignmentInterval ? INTERVAL_MS : 0,
    },
    coordinator: {
      ...COORDINATOR_SETTINGS,
      assignorResponseWaitMs: setup.answersWait ? 100 : 0,
      handoverHeartbeatIntervalMs: setup.profile === 'kip' ? 300 : 0,
    },
    behaviour: resolveBehaviour(setup.profile),
    topics,
    mayShortenInterval: true,
    creationFailures: () => undefined,
  };
  const bySource = contexts.get(setup) ?? new Map<boolean, FixedContext>();
  contexts.set(setup, bySource.set(sourceExists, made));
  return made;
}
