import {
  at,
  CANDIDATE,
  type InputAndResult,
  isSet,
  type WorkspaceInput,
} from '../buffer/layout.ts';
import { DEPARTURE, PLACEMENT } from './reason-codes.ts';
import { ReplicaTags } from './replica-tags.ts';
import { computeShareReasons, exceedsShare, type ShareReasons } from './share-reasons.ts';
import type { Tally } from './tally.ts';

/**
 * Explains each task that an assignment gives to a new member, by writing a reason code to
 * `activeReason` or `standbyReason`. Reasons are inferred from the input and the result alone, so
 * they apply to any assignor.
 *
 * A reason code is the sum of a departure code (why the task left its previous member) and a
 * placement code (why it went to the new one). machines/model/assignment-analysis.ts describes each
 * reason, and workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */
export function explainMoves(workspace: InputAndResult, tally: Tally): void {
  const shareReasons = computeShareReasons(workspace, tally);
  explainActives(workspace, tally, shareReasons);
  explainStandbys(workspace, shareReasons);
}

function explainActives(workspace: InputAndResult, tally: Tally, shareReasons: ShareReasons): void {
  const { size, subtopologyStart, active, prevActive, candidateStart, activeReason } = workspace;
  activeReason.fill(0);
  const counts = new SubtopologyCounts(workspace, tally);
  for (let s = 0; s < size.subtopologies; s++) {
    const isStateful = isSet(workspace.stateful, s);
    const departures = isStateful
      ? shareReasons.statefulDeparture
      : shareReasons.statelessDeparture;
    const placements = isStateful
      ? shareReasons.statefulPlacement
      : shareReasons.statelessPlacement;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
      const owner = at(active, task);
      const previousOwner = at(prevActive, task);
      if (owner === previousOwner || owner === -1) continue;
      let departure: number;
      if (previousOwner === -1) {
        const hasNoKnownState =
          isStateful && at(candidateStart, task) === at(candidateStart, task + 1);
        departure = hasNoKnownState ? DEPARTURE.unheard : DEPARTURE.unowned;
      } else {
        departure = departures[previousOwner] as number;
        if (departure === 0 && counts.isAboveShare(s, previousOwner)) {
          departure = DEPARTURE.aboveSubtopologyShare;
        }
        if (departure === 0) {
          departure = (shareReasons.ownerFull[previousOwner] as number) || DEPARTURE.assignor;
        }
      }
      const stateReason = localStateReason(workspace, task, owner, isStateful);
      activeReason[task] =
        departure + (stateReason || (placements[owner] as number) || PLACEMENT.assignor);
    }
  }
}

function explainStandbys(workspace: InputAndResult, shareReasons: ShareReasons): void {
  const { size, standbyStart, standbyTask, standbyReason } = workspace;
  const { candidateStart, candidateDiskStart, candidateMember, candidateRole } = workspace;
  standbyReason.fill(0);
  if (size.standbysPerTask === 0) return;
  const tags = new ReplicaTags(workspace);
  const coverage = new ProcessCoverage(workspace);
  for (let m = 0; m < size.members; m++) {
    for (let i = at(standbyStart, m); i < at(standbyStart, m + 1); i++) {
      const task = at(standbyTask, i);
      const diskStart = at(candidateDiskStart, task);
      let c = at(candidateStart, task);
      while (c < diskStart && at(candidateMember, c) !== m) c++;
      if (c < diskStart && candidateRole[c] === CANDIDATE.standby) continue;
      const placement =
        localStateReason(workspace, task, m, true) ||
        (size.tagKeys > 0 && tags.addsTagValue(task, m) ? PLACEMENT.newTags : 0) ||
        (shareReasons.standbyPlacement[m] as number) ||
        (coverage.isComplete(task) ? PLACEMENT.noOtherProcess : PLACEMENT.assignor);
      standbyReason[i] =
        standbyDepartureReason(workspace, task, m, { shareReasons, tags }) + placement;
    }
  }
}

/**
 * Returns the placement code that says how the member or its process already had the task's state,
 * or 0 if neither had it.
 */
function localStateReason(
  workspace: WorkspaceInput,
  task: number,
  member: number,
  isStateful: boolean,
): number {
  const {
    prevActive,
    processOf,
    candidateStart,
    candidateDiskStart,
    candidateMember,
    candidateRole,
  } = workspace;
  const previousOwner = at(prevActive, task);
  if (previousOwner === member) return PLACEMENT.wasActive;
  const process = at(processOf, member);
  let reason =
    previousOwner !== -1 && at(processOf, previousOwner) === process ? PLACEMENT.processHad : 0;
  const diskStart = at(candidateDiskStart, task);
  for (let c = at(candidateStart, task); c < diskStart; c++) {
    const candidate = at(candidateMember, c);
    if (candidate === member) return REASON_BY_ROLE[candidateRole[c] as number] as number;
    if (at(processOf, candidate) === process) reason = PLACEMENT.processHad;
  }
  if (reason !== 0 || !isStateful) return reason;
  for (let c = diskStart; c < at(candidateStart, task + 1); c++) {
    if (at(processOf, at(candidateMember, c)) === process) return PLACEMENT.onDisk;
  }
  return 0;
}

/** The placement code for a member that held a replica, by its previous role. */
const REASON_BY_ROLE: Readonly<Record<number, number>> = {
  [CANDIDATE.standby]: PLACEMENT.hadStandby,
  [CANDIDATE.warmup]: PLACEMENT.hadWarmup,
  [CANDIDATE.secondActive]: PLACEMENT.claimed,
};

/** Returns the departure code for a new standby. If several apply, the lowest code wins. */
function standbyDepartureReason(
  workspace: InputAndResult,
  task: number,
  member: number,
  { shareReasons, tags }: { readonly shareReasons: ShareReasons; readonly tags: ReplicaTags },
): number {
  const { active, processOf, candidateStart, candidateDiskStart, candidateMember, candidateRole } =
    workspace;
  const owner = at(active, task);
  let previousStandbys = 0;
  let reason: number = DEPARTURE.assignor;
  for (let c = at(candidateStart, task); c < at(candidateDiskStart, task); c++) {
    if (candidateRole[c] !== CANDIDATE.standby) continue;
    previousStandbys++;
    const holder = at(candidateMember, c);
    if (isStandby(workspace, task, holder)) continue;
    let holderReason: number = DEPARTURE.assignor;
    if (owner !== -1 && at(processOf, owner) === at(processOf, holder)) {
      holderReason = DEPARTURE.copyPromoted;
    } else if (tags.improvesDiversity(task, member, holder)) holderReason = DEPARTURE.sameTags;
    else holderReason = (shareReasons.holderFull[holder] as number) || DEPARTURE.assignor;
    reason = Math.min(reason, holderReason);
  }
  return previousStandbys < countStandbys(workspace, task) ? DEPARTURE.tooFewCopies : reason;
}

function isStandby({ size, standby }: InputAndResult, task: number, member: number): boolean {
  for (let slot = task * size.standbysPerTask; slot < (task + 1) * size.standbysPerTask; slot++) {
    if (at(standby, slot) === member) return true;
  }
  return false;
}

function countStandbys({ size, standby }: InputAndResult, task: number): number {
  let count = 0;
  for (let slot = task * size.standbysPerTask; slot < (task + 1) * size.standbysPerTask; slot++) {
    if (at(standby, slot) !== -1) count++;
  }
  return count;
}

/** Lazily counts the previous active tasks of one subtopology per member and per process. */
class SubtopologyCounts {
  readonly #workspace: InputAndResult;
  readonly #tally: Tally;
  readonly #byMember: Int32Array;
  readonly #byProcess: Int32Array;
  #cachedSubtopology = -1;

  constructor(workspace: InputAndResult, tally: Tally) {
    this.#workspace = workspace;
    this.#tally = tally;
    this.#byMember = new Int32Array(workspace.size.members);
    this.#byProcess = new Int32Array(workspace.size.processes);
  }

  /** Whether the member, or its process, had more than its share of the subtopology. */
  isAboveShare(s: number, member: number): boolean {
    if (this.#cachedSubtopology !== s) this.#count(s);
    const { subtopologyStart, processOf } = this.#workspace;
    const { participants, processParticipants } = this.#tally;
    const process = at(processOf, member);
    const taskCount = at(subtopologyStart, s + 1) - at(subtopologyStart, s);
    return (
      exceedsShare(at(this.#byMember, member), taskCount / participants) ||
      exceedsShare(
        at(this.#byProcess, process),
        (taskCount * at(processParticipants, process)) / participants,
      )
    );
  }

  #count(s: number): void {
    const { subtopologyStart, prevActive, processOf } = this.#workspace;
    this.#byMember.fill(0);
    this.#byProcess.fill(0);
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
      const member = at(prevActive, task);
      if (member === -1) continue;
      const process = at(processOf, member);
      this.#byMember[member] = at(this.#byMember, member) + 1;
      this.#byProcess[process] = at(this.#byProcess, process) + 1;
    }
    this.#cachedSubtopology = s;
  }
}

/** Checks whether every eligible process is assigned a replica of a task. */
class ProcessCoverage {
  readonly #workspace: InputAndResult;
  readonly #isEligible: Uint8Array;
  readonly #eligibleCount: number;

  constructor(workspace: InputAndResult) {
    const { size, isStale, processOf } = workspace;
    this.#workspace = workspace;
    this.#isEligible = new Uint8Array(size.processes);
    for (let m = 0; m < size.members; m++) {
      if (!isSet(isStale, m)) this.#isEligible[at(processOf, m)] = 1;
    }
    this.#eligibleCount = this.#isEligible.reduce((count, flag) => count + flag, 0);
  }

  isComplete(task: number): boolean {
    const { size, active, standby } = this.#workspace;
    let replicas = this.#countIfEligible(at(active, task));
    for (let slot = task * size.standbysPerTask; slot < (task + 1) * size.standbysPerTask; slot++) {
      replicas += this.#countIfEligible(at(standby, slot));
    }
    return replicas === this.#eligibleCount;
  }

  #countIfEligible(member: number): number {
    return member === -1 ? 0 : (this.#isEligible[at(this.#workspace.processOf, member)] as number);
  }
}
