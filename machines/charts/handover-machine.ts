import { setup } from 'xstate';
import { invariant } from '../model/errors.ts';
import type { GrantObstacle, HandoverState, TaskHoldReason } from '../model/handover.ts';
import { stepWithActions } from './step.ts';
import type { Transition } from './transitions.ts';

export type HandoverEvent =
  /** A new epoch has a plan for the task. */
  | {
      readonly type: 'PLANNED';
      readonly plan: 'stays' | 'staged' | 'granted';
      /** Whether another producer's transaction may block the task's restoration. */
      readonly isTransactionOpen?: boolean;
    }
  | {
      readonly type: 'HOLDER_HEARTBEAT';
      readonly grantObstacle?: GrantObstacle | undefined;
      readonly isTargetDue: boolean;
      readonly isReceiverSilent: boolean;
      readonly isDemotionDeferred: boolean;
      readonly isUnacknowledged: boolean;
      readonly isRevocationConfirmed?: boolean;
    }
  | {
      readonly type: 'RECEIVER_HEARTBEAT';
      readonly isBlocked?: boolean;
      readonly isRoleChangePending?: boolean;
      readonly isUnacknowledged?: boolean;
    }
  | { readonly type: 'HOLDER_REMOVED' };

export type HandoverAction = 'revokeTask' | 'assignTask';

const STAYS = { guard: 'isStaying', target: 'running', description: 'move cancelled' } as const;
const HOLDER_REMOVED = { target: 'released', description: 'holder removed' } as const;

/** The transitions that hold a granted task, in order. A guard's name is the hold's reason. */
const TASK_HOLDS = [
  { guard: 'brokersUnreachable', target: 'granted', description: 'brokers unreachable' },
  { guard: 'placeholderFailed', target: 'granted', description: 'placeholder cannot join' },
  { guard: 'targetDue', target: 'granted', description: 'a new target is due' },
  { guard: 'receiverSilent', target: 'granted', description: 'receiver is busy or silent' },
  { guard: 'demotionDeferred', target: 'granted', description: 'demotion is deferred' },
  // Last, because it holds the whole member, which matters only if the task would be revoked.
  { guard: 'taskUnacknowledged', target: 'granted', description: 'task is unacknowledged' },
] as const satisfies readonly { guard: TaskHoldReason; target: 'granted'; description: string }[];

/**
 * The lifecycle of an active task that moves from its holder to its receiver. The task stands still
 * from `revoking` until the receiver has opened it. The guards of `granted` are therefore the holds:
 * each keeps the task running while the rest of the move could be slow or unsafe.
 *
 * The state is derived (`findHandovers`), so a failover has nothing to recover. `holdsOf` and
 * `reconcile` send the heartbeats to the machine, and the refiner its grants. A member confirms all its
 * revocations at once, in the member machine.
 */
export const handoverMachine = setup({
  types: { events: {} as HandoverEvent },
  guards: {
    isStaying: ({ event }) => event.type === 'PLANNED' && event.plan === 'stays',
    isStaged: ({ event }) => event.type === 'PLANNED' && event.plan === 'staged',
    isGranted: ({ event }) => event.type === 'PLANNED' && event.plan === 'granted',
    transactionOpen: ({ event }) => event.type === 'PLANNED' && event.isTransactionOpen === true,
    brokersUnreachable: ({ event }) =>
      event.type === 'HOLDER_HEARTBEAT' && event.grantObstacle === 'brokersUnreachable',
    placeholderFailed: ({ event }) =>
      event.type === 'HOLDER_HEARTBEAT' && event.grantObstacle === 'placeholderFailed',
    targetDue: ({ event }) => event.type === 'HOLDER_HEARTBEAT' && event.isTargetDue,
    receiverSilent: ({ event }) => event.type === 'HOLDER_HEARTBEAT' && event.isReceiverSilent,
    demotionDeferred: ({ event }) => event.type === 'HOLDER_HEARTBEAT' && event.isDemotionDeferred,
    taskUnacknowledged: ({ event }) =>
      'isUnacknowledged' in event && event.isUnacknowledged === true,
    revocationConfirmed: ({ event }) =>
      event.type === 'HOLDER_HEARTBEAT' && event.isRevocationConfirmed === true,
    isBlocked: ({ event }) => event.type === 'RECEIVER_HEARTBEAT' && event.isBlocked === true,
    roleChangePending: ({ event }) =>
      event.type === 'RECEIVER_HEARTBEAT' && event.isRoleChangePending === true,
  },
  actions: {} as Record<HandoverAction, () => void>,
}).createMachine({
  id: 'handover',
  initial: 'running',
  states: {
    running: {
      on: {
        PLANNED: [
          { guard: 'transactionOpen', target: 'staged' },
          { guard: 'isStaged', target: 'staged', description: 'receiver is not ready' },
          { guard: 'isGranted', target: 'granted', description: 'needs no warm-up' },
        ],
        HOLDER_REMOVED,
      },
    },
    staged: {
      on: {
        PLANNED: [
          { guard: 'transactionOpen', target: 'staged', description: 'a transaction is open' },
          { guard: 'isGranted', target: 'granted', description: 'receiver is ready' },
          STAYS,
        ],
        HOLDER_REMOVED,
      },
    },
    granted: {
      on: {
        HOLDER_HEARTBEAT: [
          ...TASK_HOLDS,
          { target: 'revoking', actions: 'revokeTask', description: 'no hold' },
        ],
        PLANNED: [{ guard: 'isStaged', target: 'staged', description: 'plan changed' }, STAYS],
        HOLDER_REMOVED,
      },
    },
    revoking: {
      on: {
        HOLDER_HEARTBEAT: {
          guard: 'revocationConfirmed',
          target: 'released',
          description: 'holder confirms',
        },
        HOLDER_REMOVED,
      },
    },
    released: {
      on: {
        RECEIVER_HEARTBEAT: [
          { guard: 'isBlocked', target: 'released' },
          { target: 'opening', actions: 'assignTask', description: "receiver's heartbeat" },
        ],
      },
    },
    opening: {
      on: {
        RECEIVER_HEARTBEAT: [
          { guard: 'roleChangePending', target: 'opening' },
          { guard: 'taskUnacknowledged', target: 'opening' },
          { target: 'running', description: 'receiver has opened it' },
        ],
        HOLDER_REMOVED,
      },
    },
  },
});

/** Returns the transition for a heartbeat in a state that always handles it. */
export function handoverTransition(
  current: Extract<HandoverState, 'granted' | 'released' | 'opening'>,
  event: HandoverEvent,
): Transition<HandoverState, HandoverAction> {
  const transition = stepWithActions<HandoverState, HandoverAction>(
    handoverMachine,
    current,
    event,
  );
  invariant(transition !== undefined, 'the handover state must handle the heartbeat');
  return transition;
}

/** Returns the reason of the hold whose guard has kept a task in the state `granted`. */
export function taskHoldReason(guard: Transition['guard']): TaskHoldReason {
  const hold = TASK_HOLDS.find((candidate) => candidate.guard === guard);
  invariant(hold !== undefined, 'only a hold may keep a granted task from being revoked');
  return hold.guard;
}
