import { expect } from 'chai';
import type { AnyStateMachine } from 'xstate';
import { createMachine, transition } from 'xstate';
import {
  type DescriptionEvent,
  descriptionMachine,
} from '../../../machines/charts/description-machine.ts';
import type { GroupEvent } from '../../../machines/charts/group-machine.ts';
import {
  canDeleteGroup,
  groupMachine,
  nextGroupState,
} from '../../../machines/charts/group-machine.ts';
import { charts } from '../../../machines/charts/index.ts';
import {
  heartbeatTransition,
  memberActions,
  memberMachine,
} from '../../../machines/charts/member-machine.ts';
import { step, stepWithActions } from '../../../machines/charts/step.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import { fc } from '../../support/fast-check.ts';
import { times } from '../../support/times.ts';

/** The shard machine runs as an actor, and has no table. */
const tables = charts.filter(({ name }) => name !== 'shard');

const small = fc.nat({ max: 3 });

const recordApplied = fc.record({
  type: fc.constant('RECORD_APPLIED' as const),
  memberCount: small,
  topologyReady: fc.boolean(),
  groupEpoch: small,
  assignmentEpoch: small,
  unreconciledMembers: small,
});

const heartbeat = fc.record({
  type: fc.constant('HEARTBEAT' as const),
  revocationConfirmed: fc.boolean(),
  mustRevoke: fc.boolean(),
  mustWait: fc.boolean(),
});

const rebalanceTimeout = fc.record({
  type: fc.constant('REBALANCE_TIMEOUT'),
  timerEpoch: small,
  memberEpoch: small,
});

const placeholderRetry = fc.record({
  type: fc.constantFrom('JOIN', 'LEAVE', 'CHECK_FENCE'),
  mayRetry: fc.boolean(),
  hasMembers: fc.boolean(),
});

const handoverEvent = fc.record({
  type: fc.constantFrom('PLANNED', 'HOLDER_HEARTBEAT', 'RECEIVER_HEARTBEAT'),
  plan: fc.constantFrom('stays', 'staged', 'granted'),
  grantObstacle: fc.constantFrom(undefined, undefined, 'brokersUnreachable', 'placeholderFailed'),
  ...Object.fromEntries(
    [
      'isTransactionOpen',
      'isTargetDue',
      'isReceiverSilent',
      'isDemotionDeferred',
      'isUnacknowledged',
      'isRevocationConfirmed',
      'isBlocked',
      'isRoleChangePending',
    ].map((name) => [name, fc.boolean()]),
  ),
});

const bare = fc.constantFrom(
  ...[...tables.flatMap(({ machine }) => machine.events), 'NONSENSE']
    .filter((type) => type !== 'RECORD_APPLIED' && type !== 'HEARTBEAT')
    .map((type) => ({ type })),
);

function runXState(machine: AnyStateMachine, current: string, event: { type: string }) {
  const snapshot = machine.resolveState({ value: current, context: {} });
  const [next, actions] = transition(machine, snapshot, event);
  return {
    state: String(next.value),
    actions: actions.map(({ type }) => type),
    handled: snapshot.can(event),
  };
}

describe('step()', () => {
  it('agrees with XState on the next state, the actions and whether the event is handled', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...tables),
        small,
        small,
        fc.oneof(recordApplied, heartbeat, rebalanceTimeout, placeholderRetry, handoverEvent, bare),
        ({ machine }, row, column, event) => {
          const states = Object.keys(machine.states);
          const current = states[(row * 4 + column) % states.length] ?? '';
          const taken = stepWithActions(machine, current, event);
          expect({
            state: step(machine, current, event),
            actions: taken?.actions ?? [],
            handled: taken !== undefined,
          }).to.deep.equal(runXState(machine, current, event));
        },
      ),
      { numRuns: times(10_000) },
    );
  }).timeout(60_000);

  it('returns the same transition object on every call', () => {
    const leave = () => stepWithActions(memberMachine, 'stable', { type: 'LEAVE' });
    expect(leave()).to.equal(leave()).and.to.include({ to: 'removed' });
  });

  for (const [feature, state] of [
    ['nested states', { initial: 'inner', states: { inner: {} } }],
    ['entry and exit actions', { entry: 'log' }],
    ['eventless transitions', { always: { actions: 'log' } }],
    ['delayed transitions', { after: { 10: { actions: 'log' } } }],
    ['invoked actors', { invoke: { src: 'load' } }],
    ['wildcard events', { on: { '*': { actions: 'log' } } }],
    ['inline actions', { on: { GO: { actions: () => {} } } }],
    ['inline or undeclared guards', { on: { GO: { guard: () => true } } }],
  ] as const) {
    it(`rejects a machine with ${feature}`, () => {
      const machine = createMachine({ initial: 'state', states: { state } });
      expect(() => step(machine, 'state', { type: 'GO' })).to.throw(feature);
    });
  }

  for (const [feature, root] of [
    ['root-level transitions', { on: { GO: '.state' } }],
    ['eventless transitions', { always: { actions: 'log' } }],
    ['entry and exit actions', { entry: 'log' }],
    ['parallel and history states', { type: 'parallel' }],
    ['context values', { context: { count: 0 } }],
  ] as const) {
    it(`rejects a root node with ${feature}`, () => {
      const machine = createMachine({
        initial: 'state',
        states: { state: {} },
        ...(root as object),
      });
      expect(() => step(machine, 'state', { type: 'GO' })).to.throw(feature);
    });
  }

  it('ignores events in a final state', () => {
    expect(step(groupMachine, 'Dead', { type: 'RECORD_APPLIED' })).to.equal('Dead');
    expect(step(memberMachine, 'removed', { type: 'HEARTBEAT' })).to.equal('removed');
  });
});

describe('the group machine', () => {
  const live = fc.constantFrom<GroupState>(
    'Empty',
    'NotReady',
    'Assigning',
    'Reconciling',
    'Stable',
  );

  it('derives the state independently of the previous one', async () => {
    await fc.assert(
      fc.property(live, live, recordApplied, (first, second, event) => {
        expect(nextGroupState(first, event)).to.equal(nextGroupState(second, event));
      }),
    );
  });

  const facts: Omit<GroupEvent & { type: 'RECORD_APPLIED' }, 'type'> = {
    memberCount: 2,
    topologyReady: true,
    groupEpoch: 3,
    assignmentEpoch: 3,
    unreconciledMembers: 0,
  };
  const table: readonly [GroupState, Partial<typeof facts>][] = [
    ['Stable', {}],
    ['Reconciling', { unreconciledMembers: 1 }],
    ['Assigning', { assignmentEpoch: 2, unreconciledMembers: 1 }],
    ['NotReady', { topologyReady: false, assignmentEpoch: 2 }],
    ['Empty', { memberCount: 0, topologyReady: false, assignmentEpoch: 2 }],
  ];
  for (const [state, change] of table) {
    it(`is ${state} with ${JSON.stringify(change)}`, () => {
      expect(nextGroupState('Stable', { type: 'RECORD_APPLIED', ...facts, ...change })).to.equal(
        state,
      );
    });
  }

  it('is deleted only when empty (GS-4)', () => {
    expect(table.map(([state]) => state).filter(canDeleteGroup)).to.deep.equal(['Empty']);
    expect(nextGroupState('Empty', { type: 'DELETED' })).to.equal('Dead');
    expect(nextGroupState('Stable', { type: 'DELETED' })).to.equal('Stable');
  });
});

describe('the member machine', () => {
  const event = {
    type: 'HEARTBEAT',
    revocationConfirmed: true,
    mustRevoke: false,
    mustWait: false,
  } as const;

  it('does nothing until a revocation is confirmed (REC-3)', () => {
    const pending = { ...event, revocationConfirmed: false, mustWait: true };
    expect(heartbeatTransition('unrevokedTasks', pending)).to.deep.include({
      to: 'unrevokedTasks',
      actions: [],
    });
  });

  it('revokes tasks before assigning new ones (OUT-1, OUT-2, REC-7)', () => {
    expect(
      heartbeatTransition('stable', { ...event, mustRevoke: true, mustWait: true }),
    ).to.deep.include({ to: 'unrevokedTasks', actions: ['revokeTasks', 'startRebalanceTimer'] });
  });

  it('waits for unreleased tasks once the revocation is confirmed (OUT-3)', () => {
    expect(heartbeatTransition('unrevokedTasks', { ...event, mustWait: true })).to.deep.include({
      to: 'unreleasedTasks',
      actions: ['advanceEpoch', 'assignTasks', 'cancelRebalanceTimer'],
    });
  });

  it('accepts a rebalance timeout only for the current revocation (FENCE-3)', () => {
    const timeout = { type: 'REBALANCE_TIMEOUT', timerEpoch: 2, memberEpoch: 2 } as const;
    expect(memberActions('unrevokedTasks', timeout)).to.deep.equal(['removeMember']);
    expect(memberActions('unrevokedTasks', { ...timeout, memberEpoch: 3 })).to.deep.equal([]);
    expect(memberActions('stable', timeout)).to.deep.equal([]);
  });
});

describe('the description machine', () => {
  const reach = (...events: readonly DescriptionEvent['type'][]): string =>
    events.reduce<string>((state, type) => step(descriptionMachine, state, { type }), 'none');

  it('is uncertain from the beginning of an operation to its recorded end', () => {
    expect(reach('OPERATION_BEGUN')).to.equal('uncertain');
    expect(reach('OPERATION_BEGUN', 'STORED')).to.equal('stored');
    expect(reach('OPERATION_BEGUN', 'REFUSED')).to.equal('refused');
    expect(reach('OPERATION_BEGUN', 'STORED', 'OPERATION_BEGUN', 'ERASED')).to.equal('none');
  });

  it('ignores a completion if no operation is in progress', () => {
    expect(reach('STORED')).to.equal('none');
  });
});
