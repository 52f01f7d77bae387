import { expect } from 'chai';
import type { HistoryHeader, Step } from './history.ts';
import { playHistory, type Servers, type Session, scriptOf } from './play-history.ts';
import { shrinkHistory } from './shrink-history.ts';

const HEADER: HistoryHeader = {
  name: 'seed-1',
  title: 'a history',
  rules: [],
  seed: 1,
  awaitInternalTopics: true,
  topics: {},
  topologies: {},
  members: {},
  groupConfigs: {},
};

/** A fake server that computes each response with `respond` and records its calls in `log`. */
function fakeSession(respond: (step: Step) => unknown, log: string[] = []): () => Session {
  return () => ({
    setUp: async () => void log.push('set up'),
    step: async (step) => {
      log.push(step.do);
      return respond(step);
    },
    dispose: async () => void log.push('disposed'),
  });
}

function serversOf(
  kafka: (step: Step) => unknown,
  headgate: (step: Step) => unknown,
  log?: string[],
): Servers {
  return {
    kafka: fakeSession(kafka, log),
    headgate: fakeSession(headgate),
    compare: (_, expected, got) =>
      JSON.stringify(expected) === JSON.stringify(got)
        ? []
        : [{ path: 'errorCode', expected, got }],
  };
}

const steps = (...kinds: string[]): Step[] => kinds.map((kind) => ({ do: kind }));

describe('playHistory()', () => {
  it('runs all steps, records the responses and disposes of the sessions', async () => {
    const log: string[] = [];
    const response = ({ do: kind }: Step) => (kind === 'close' ? undefined : { errorCode: 0 });
    const script = scriptOf(steps('join', 'close', 'list'));
    expect(await playHistory(serversOf(response, response, log), HEADER, script)).to.deep.equal({
      steps: [
        { do: 'join', answer: { errorCode: 0 } },
        { do: 'close' },
        { do: 'list', answer: { errorCode: 0 } },
      ],
      divergence: undefined,
      explained: new Map(),
    });
    expect(log).to.deep.equal(['set up', 'join', 'close', 'list', 'disposed']);
  });

  it('stops at the first response that differs', async () => {
    const servers = serversOf(
      () => ({ errorCode: 0 }),
      ({ do: kind }) => ({ errorCode: kind === 'ack' ? 25 : 0 }),
    );
    const { steps: played, divergence } = await playHistory(
      servers,
      HEADER,
      scriptOf(steps('join', 'ack', 'list')),
    );
    expect(played.length).to.equal(2);
    expect(divergence).to.deep.equal({
      index: 1,
      step: { do: 'ack' },
      kafka: { errorCode: 0 },
      headgate: { errorCode: 25 },
      differences: [{ path: 'errorCode', expected: { errorCode: 0 }, got: { errorCode: 25 } }],
    });
  });

  it('stops without failing when a rejection has changed the state of Kafka', async () => {
    const response = ({ do: kind }: Step) => ({ errorCode: kind === 'beat' ? 82 : 0 });
    const outcome = await playHistory(
      serversOf(response, response),
      HEADER,
      scriptOf(steps('join', 'beat', 'list')),
    );
    expect(outcome.steps.length).to.equal(2);
    expect(outcome.divergence).to.equal(undefined);
    expect([...outcome.explained]).to.deep.equal([['instance id conflict', 1]]);
  });

  it('stops without comparing when a Kafka heartbeat returns UNKNOWN_SERVER_ERROR', async () => {
    const lengthOf = async (step: Step, response: unknown) => {
      const servers = serversOf(
        () => response,
        () => ({ memberEpoch: 2 }),
      );
      const { steps: played, divergence } = await playHistory(
        servers,
        HEADER,
        scriptOf([step, step]),
      );
      return [played.length, divergence?.differences.length];
    };
    const failure = { errorCode: -1 };
    const settled = { members: { A: {}, B: failure } };
    expect(await lengthOf({ do: 'beat', as: 'A' }, failure)).to.deep.equal([1, undefined]);
    expect(await lengthOf({ do: 'settle' }, settled)).to.deep.equal([1, undefined]);
    expect(await lengthOf({ do: 'list' }, failure), 'no heartbeat').to.deep.equal([1, 1]);
  });

  it('continues when a member is rejected for its own instance id', async () => {
    const responses = [{ memberEpoch: 2 }, { errorCode: 111 }, {}];
    const responder = () => {
      let index = 0;
      return () => responses[index++];
    };
    const join = { do: 'join', as: 'A' };
    const header = { ...HEADER, members: { A: { instanceId: 'iA' } } };
    const play = (history: readonly Step[]) =>
      playHistory(serversOf(responder(), responder()), header, scriptOf(history));
    const continued = await play([join, join, { do: 'list' }]);
    expect([continued.steps.length, continued.explained.size]).to.deep.equal([3, 0]);
    const ends = await play([join, { ...join, send: { memberId: 'B' } }, { do: 'list' }]);
    expect([ends.steps.length, ends.explained.size]).to.deep.equal([2, 1]);
  });

  it('counts an explained difference and continues', async () => {
    const path = 'topology.subtopologies[0].stateChangelogTopics[0].partitions';
    const servers: Servers = {
      ...serversOf(
        () => 0,
        () => 3,
      ),
      compare: (_, expected, got) => [{ path, expected, got }],
    };
    const outcome = await playHistory(servers, HEADER, scriptOf(steps('describe', 'describe')));
    expect(outcome.divergence).to.equal(undefined);
    expect([...outcome.explained]).to.deep.equal([['stale described topology', 2]]);
  });

  it('disposes of the sessions when a server fails', async () => {
    const log: string[] = [];
    const fails = () => {
      throw new Error('The server is gone');
    };
    const played = playHistory(
      serversOf(fails, () => 0, log),
      HEADER,
      scriptOf(steps('join')),
    );
    expect(await played.then(() => '', String)).to.equal('Error: The server is gone');
    expect(log).to.deep.equal(['set up', 'join', 'disposed']);
  });
});

describe('shrinkHistory()', () => {
  const reproduces = async (history: readonly Step[]) =>
    history.some((step) => step.do === 'join') && history.at(-1)?.do === 'ack';

  it('keeps only the steps that reproduce the difference', async () => {
    const all = steps('list', 'close', 'list', 'join', 'list', 'close', 'list', 'ack');
    expect(await shrinkHistory(all, reproduces, 100)).to.deep.equal(steps('join', 'ack'));
  });

  it('keeps all steps when none can be removed', async () => {
    const all = steps('join', 'ack');
    expect(await shrinkHistory(all, reproduces, 100)).to.deep.equal(all);
  });

  it('respects the limit on attempts', async () => {
    let attempts = 0;
    const all = steps(...Array.from({ length: 100 }, () => 'list'), 'ack');
    await shrinkHistory(all, async () => ++attempts < 0, 17);
    expect(attempts).to.equal(17);
  });
});
