import { expect } from 'chai';
import { ClientView } from './client-view.ts';
import type { Step } from './history.ts';
import { classifyExchange, type Difference } from './known-differences.ts';

const HEADER = {
  name: 'seed-1',
  title: 'a history',
  rules: [],
  seed: 1,
  awaitInternalTopics: true,
  topics: { in1: 4 },
  topologies: {},
  members: { A: { instanceId: 'iA' }, F: { instanceId: 'iA' }, B: {} },
  groupConfigs: {},
} as const;

/** Returns the clients' view after the given steps and responses. */
function viewAfter(...steps: readonly (readonly [step: Step, response: unknown])[]): ClientView {
  const view = new ClientView(HEADER);
  for (const [step, response] of steps) view.observe(step, response);
  return view;
}

/** Returns the verdict as a tuple: explanations used, unexplained paths, end of history. */
function classify(
  step: Step,
  responses: { readonly kafka: unknown; readonly headgate: unknown },
  differences: readonly Partial<Difference>[] = [],
  before: ClientView = viewAfter(),
) {
  const complete = differences.map((partial) => ({
    path: '',
    expected: undefined,
    got: 0,
    ...partial,
  }));
  const { notes, unexplained, isOver } = classifyExchange(
    { step, ...responses, before },
    () => complete,
  );
  return [notes, unexplained.map(({ path }) => path), isOver];
}

const joinOf = (as: string, send?: object): Step => ({ do: 'join', as, ...(send && { send }) });
const JOINED = { memberEpoch: 2 };
const ERROR = { path: 'errorCode' };
const TEXT = { path: 'errorMessage' };

describe('classifyExchange()', () => {
  it('fails on UNKNOWN_SERVER_ERROR from a Headgate heartbeat, even if Kafka agrees (ORD-4)', () => {
    const failure = { errorCode: -1 };
    for (const kafka of [failure, JOINED]) {
      const responses = { kafka, headgate: failure };
      for (const kind of ['join', 'beat', 'ack', 'leave']) {
        expect(classify({ do: kind, as: 'A' }, responses)).to.deep.equal([[], ['errorCode'], true]);
      }
      const settled = { kafka: { members: { A: kafka } }, headgate: { members: { A: failure } } };
      expect(classify({ do: 'settle' }, settled)).to.deep.equal([[], ['errorCode'], true]);
    }
    expect(classify({ do: 'list' }, { kafka: failure, headgate: failure })).to.deep.equal([
      [],
      [],
      false,
    ]);
  });

  it('accepts further described tasks only on a member that is behind the target', () => {
    const verdictOn = (memberEpoch: number, expected: unknown, got: unknown) => {
      const kafka = { assignmentEpoch: 3, members: [{ memberEpoch }] };
      const difference = { path: 'members[0].assignment.activeTasks.0', expected, got };
      return classify({ do: 'describe' }, { kafka, headgate: {} }, [difference])[0];
    };
    expect(verdictOn(2, [0], [0, 1])).to.deep.equal(['described revocation']);
    expect(verdictOn(2, undefined, [1])).to.deep.equal(['described revocation']);
    expect(verdictOn(3, [0], [0, 1])).to.deep.equal([]);
    expect(verdictOn(2, [0, 1], [0])).to.deep.equal([]);
    expect(verdictOn(2, [0], undefined)).to.deep.equal([]);
  });

  it('stops at a join without a rack, if the member or its instance has had one', () => {
    const view = viewAfter([joinOf('A', { rackId: 'r1' }), JOINED]);
    const isOver = (step: Step) => classify(step, { kafka: JOINED, headgate: JOINED }, [], view)[2];
    const steps = [joinOf('A'), joinOf('F'), joinOf('A', { rackId: 'r2' }), joinOf('B')];
    expect(steps.map(isOver)).to.deep.equal([true, true, false, false]);
  });

  it('accepts a different error for an inconsistent topology and continues', () => {
    for (const topology of ['twice', 'negative', 'outside']) {
      const step = joinOf('A', { topology });
      const headgate = { errorCode: 130 };
      for (const errorCode of [-1, 42, 111]) {
        const [notes, unexplained] = classify(step, { kafka: { errorCode }, headgate }, [
          ERROR,
          TEXT,
        ]);
        expect([notes, unexplained]).to.deep.equal([
          [
            'inconsistent topology',
            'inconsistent topology',
            ...(errorCode === 111 ? ['instance id conflict'] : []),
          ],
          [],
        ]);
      }
      const isOver = classify(step, { kafka: { errorCode: -1 }, headgate }, [ERROR])[2];
      expect(isOver).to.equal(false);
      const accepted = classify(step, { kafka: JOINED, headgate }, [ERROR]);
      expect(accepted).to.deep.equal([[], ['errorCode'], false]);
    }
    const other = { kafka: { errorCode: 42 }, headgate: { errorCode: 130 } };
    expect(classify(joinOf('A', { topology: 'sized' }), other, [ERROR])[1]).to.deep.equal([
      'errorCode',
    ]);
  });

  it('accepts a report of a removed task only after a topic shrank, and stops', () => {
    const responses = { kafka: { errorCode: 42 }, headgate: JOINED };
    const deleted: [Step, unknown] = [{ do: 'deleteTopics', topics: ['in1'] }, { in1: 0 }];
    const created = (in1: number): [Step, unknown] => [
      { do: 'createTopics', topics: { in1 } },
      { in1: 0 },
    ];
    const ack = { do: 'ack', as: 'A' };
    const shrunk = viewAfter(deleted, created(2));
    expect(classify(ack, responses, [ERROR], shrunk)).to.deep.equal([['removed task'], [], true]);
    const settled = {
      kafka: { members: { A: { errorCode: 42 } } },
      headgate: { members: { A: JOINED } },
    };
    expect(classify({ do: 'settle' }, settled, [{ path: 'members.A' }], shrunk)).to.deep.equal([
      ['removed task'],
      [],
      true,
    ]);
    const silent = { do: 'beat', as: 'A' };
    expect(classify(silent, responses, [ERROR], shrunk)[1]).to.deep.equal(['errorCode']);
    const sameSize = viewAfter(deleted, created(4));
    expect(classify(ack, responses, [ERROR], sameSize)[1]).to.deep.equal(['errorCode']);
  });

  it('accepts a different endpoint epoch only for the join that creates the group, and stops', () => {
    const responses = { kafka: { ...JOINED, endpointInformationEpoch: 1 }, headgate: JOINED };
    const difference = { path: 'endpointInformationEpoch', expected: 1, got: undefined };
    expect(classify(joinOf('A'), responses, [difference])).to.deep.equal([
      ['endpoint epoch of the join that creates a group'],
      [],
      true,
    ]);
    const later = viewAfter([joinOf('B'), JOINED]);
    const diverges = [[], ['endpointInformationEpoch'], false];
    expect(classify(joinOf('A'), responses, [difference], later)).to.deep.equal(diverges);
    const results = [{ groupId: '{group}', errorCode: 0 }];
    const again = viewAfter([joinOf('B'), JOINED], [{ do: 'deleteGroup' }, { results }]);
    expect(classify(joinOf('A'), responses, [difference], again)[2]).to.equal(true);
  });

  it('stops without comparing on FENCED_INSTANCE_ID in a settle step', () => {
    const responsesWith = (errorCode: number) => ({
      kafka: { members: { A: JOINED, B: { errorCode } } },
      headgate: { members: { A: { memberEpoch: 3 }, B: { errorCode } } },
    });
    const differences = [{ path: 'members.A.memberEpoch' }];
    expect(classify({ do: 'settle' }, responsesWith(82), differences)).to.deep.equal([
      ['instance id conflict in a settle step'],
      [],
      true,
    ]);
    expect(classify({ do: 'settle' }, responsesWith(25), differences)).to.deep.equal([
      [],
      ['members.A.memberEpoch'],
      false,
    ]);
  });

  it('stops when a static member rejoins during shutdown, if it is the only member', () => {
    const response = { ...JOINED, status: [{ statusCode: 4 }] };
    const responses = { kafka: response, headgate: response };
    const departed: [Step, unknown][] = [
      [joinOf('A'), JOINED],
      [{ do: 'leave', as: 'A' }, { memberEpoch: -2 }],
    ];
    const alone = viewAfter(...departed);
    expect(classify(joinOf('F'), responses, [], alone)).to.deep.equal([
      ['shutdown and the only static member'],
      [],
      true,
    ]);
    const withOtherMember = viewAfter([joinOf('B'), JOINED], ...departed);
    expect(classify(joinOf('F'), responses, [], withOtherMember)).to.deep.equal([[], [], false]);
  });
});
