import { at, type InputAndResult, isSet } from '../buffer/layout.ts';
import { DEPARTURE, PLACEMENT } from './reason-codes.ts';
import type { Tally } from './tally.ts';

/**
 * The reasons for task moves that follow from comparing each member's task counts with an even
 * share. Each array is indexed by member and holds a departure or placement code (see
 * reason-codes.ts), or 0 if the counts explain nothing.
 */
export type ShareReasons = {
  /** Why a stateful active task would leave the member. */
  readonly statefulDeparture: Uint8Array;
  /** Why a stateless task would leave the member. */
  readonly statelessDeparture: Uint8Array;
  /** Set if one more task would exceed the member's share of active tasks. */
  readonly ownerFull: Uint8Array;
  /** Set if one more task would exceed the member's share of active and standby tasks. */
  readonly holderFull: Uint8Array;
  /**
   * Why the member would receive a stateful, stateless or standby task. Each code is set if the
   * member would be below its share without that task.
   */
  readonly statefulPlacement: Uint8Array;
  readonly statelessPlacement: Uint8Array;
  readonly standbyPlacement: Uint8Array;
};

export function computeShareReasons(workspace: InputAndResult, tally: Tally): ShareReasons {
  const { size, isStale, processOf, activeStart, standbyStart } = workspace;
  const {
    heldActive,
    heldStateful,
    assignedActive,
    assignedStateful,
    statefulTasks,
    processParticipants,
  } = tally;
  const perMember = (): Uint8Array => new Uint8Array(size.members);
  const reasons: ShareReasons = {
    statefulDeparture: perMember(),
    statelessDeparture: perMember(),
    ownerFull: perMember(),
    holderFull: perMember(),
    statefulPlacement: perMember(),
    statelessPlacement: perMember(),
    standbyPlacement: perMember(),
  };
  const processActive = new Int32Array(size.processes);
  const processStateful = new Int32Array(size.processes);
  for (let m = 0; m < size.members; m++) {
    const process = at(processOf, m);
    processActive[process] = at(processActive, process) + at(heldActive, m);
    processStateful[process] = at(processStateful, process) + at(heldStateful, m);
  }
  const share = (tasks: number, members: number): number => (tasks * members) / tally.participants;
  const statefulShare = share(statefulTasks, 1);
  const activeShare = share(size.tasks, 1);
  const taskShare = share(at(activeStart, size.members) + at(standbyStart, size.members), 1);
  for (let m = 0; m < size.members; m++) {
    const process = at(processOf, m);
    const members = at(processParticipants, process);
    const stale = isSet(isStale, m);
    const activeDeparture = stale
      ? DEPARTURE.staleOwner
      : exceedsShare(at(heldActive, m), activeShare)
        ? DEPARTURE.aboveShare
        : exceedsShare(at(processActive, process), share(size.tasks, members))
          ? DEPARTURE.processAboveShare
          : 0;
    reasons.statelessDeparture[m] = activeDeparture;
    reasons.statefulDeparture[m] = stale
      ? DEPARTURE.staleOwner
      : exceedsShare(at(heldStateful, m), statefulShare)
        ? DEPARTURE.aboveStatefulShare
        : activeDeparture === 0 &&
            exceedsShare(at(processStateful, process), share(statefulTasks, members))
          ? DEPARTURE.processAboveShare
          : activeDeparture;
    const actives = at(assignedActive, m);
    const tasks = actives + at(standbyStart, m + 1) - at(standbyStart, m);
    reasons.ownerFull[m] = actives + 1 > activeShare ? DEPARTURE.ownerFull : 0;
    reasons.holderFull[m] = tasks + 1 > taskShare ? DEPARTURE.holderFull : 0;
    reasons.statefulPlacement[m] =
      at(assignedStateful, m) - 1 < statefulShare ? PLACEMENT.belowShare : 0;
    reasons.statelessPlacement[m] = actives - 1 < activeShare ? PLACEMENT.belowShare : 0;
    reasons.standbyPlacement[m] = tasks - 1 < taskShare ? PLACEMENT.belowShare : 0;
  }
  return reasons;
}

/** Whether `held` tasks exceed an even share. Holding a single task never counts as an excess. */
export function exceedsShare(held: number, share: number): boolean {
  return held > Math.max(1, share);
}
