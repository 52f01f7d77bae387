import { expect } from 'chai';
import type { CreatableTopic } from '../../machines/model/topology.ts';
import { Catalogue } from '../../src/cluster/catalogue.ts';
import { createInCatalogue } from '../../src/cluster/create-in-catalogue.ts';
import { type CreateOutcome, TopicCreator } from '../../src/cluster/topic-creator.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { CATALOGUE_LIMITS } from '../support/catalogue-limits.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

const TTL_MS = 10_000;
const TIMEOUT_MS = 30_000;

function topics(...names: string[]): readonly CreatableTopic[] {
  return names.map((name) => ({ name, partitions: 1, replicationFactor: -1, configs: [] }));
}

type Request = {
  readonly names: readonly string[];
  readonly respond: (outcomes: readonly CreateOutcome[]) => void;
  readonly fail: (error: Error) => void;
};

function setUp() {
  const clock = new ManualClock();
  const requests: Request[] = [];
  const existing = new Set<string>();
  const creator = new TopicCreator({
    exists: (name) => existing.has(name),
    createTopics: (newTopics) =>
      new Promise((respond, fail) => {
        requests.push({ names: newTopics.map(({ name }) => name), respond, fail });
      }),
    clock,
    log: new RecordingLogger(),
    timeoutMs: TIMEOUT_MS,
  });
  const requestedNames = () => requests.map(({ names }) => names);
  const respond = async (...outcomes: readonly CreateOutcome[]) => {
    requests.at(-1)?.respond(outcomes);
    await clock.settle();
  };
  return { clock, creator, requests, existing, requestedNames, respond };
}

const ok = (name: string): CreateOutcome => ({ name, error: 'NONE', message: null });
const failed = (name: string, message: string | null = null): CreateOutcome => ({
  name,
  error: 'POLICY_VIOLATION',
  message,
});

describe('TopicCreator', () => {
  it('batches topics and skips those that are already being created (C-4, C-5, C-10)', () => {
    const { creator, requestedNames } = setUp();
    creator.create(topics('a', 'b'), TTL_MS);
    creator.create(topics('a', 'b'), TTL_MS);
    creator.create(topics('b', 'c'), TTL_MS);
    expect(requestedNames()).to.deep.equal([['a', 'b'], ['c']]);
  });

  it('skips a topic that has been created in the meantime', async () => {
    const { creator, existing, requestedNames, respond } = setUp();
    creator.create(topics('a', 'b'), TTL_MS);
    existing.add('a');
    await respond(ok('a'), ok('b'));
    creator.create(topics('a'), TTL_MS);
    creator.create(topics('a', 'b'), TTL_MS);
    expect(requestedNames()).to.deep.equal([['a', 'b'], ['b']]);
  });

  it('does not cache successful creations (C-6, C-9)', async () => {
    const { creator, requestedNames, respond } = setUp();
    creator.create(topics('a'), TTL_MS);
    await respond(ok('a'));
    expect(creator.failures(topics('a'))).to.equal(undefined);
    creator.create(topics('a'), TTL_MS);
    expect(requestedNames()).to.deep.equal([['a'], ['a']]);
  });

  it('does not retry a topic until its failure expires (C-6, C-7)', async () => {
    const { clock, creator, requestedNames, respond } = setUp();
    creator.create(topics('a', 'b'), TTL_MS);
    await respond(failed('a', 'not here'), ok('b'));
    creator.create(topics('a'), TTL_MS);
    await clock.advance(TTL_MS - 1);
    creator.create(topics('a'), TTL_MS);
    expect(requestedNames()).to.deep.equal([['a', 'b']]);
    expect(creator.failures(topics('a', 'b'), 'unexpired')).to.equal(
      'creation failed: a (not here)',
    );
    await clock.advance(1);
    expect(creator.failures(topics('a', 'b'), 'unexpired')).to.equal(undefined);
    creator.create(topics('a'), TTL_MS);
    expect(requestedNames()).to.deep.equal([['a', 'b'], ['a']]);
  });

  it('reports a failure until a retry has another result', async () => {
    const { clock, creator, respond } = setUp();
    creator.create(topics('a'), TTL_MS);
    for (const reason of ['first', 'second']) {
      await respond(failed('a', reason));
      await clock.advance(TTL_MS);
      creator.create(topics('a'), TTL_MS);
      expect(creator.failures(topics('a'))).to.equal(`creation failed: a (${reason})`);
    }
    await respond(ok('a'));
    expect(creator.failures(topics('a'))).to.equal(undefined);
  });

  it('failures() lists three topics and counts the rest (C-8)', async () => {
    const { creator, respond } = setUp();
    const five = topics('a', 'b', 'c', 'd', 'e');
    creator.create(five, TTL_MS);
    await respond(...five.map(({ name }) => failed(name)));
    const three = 'a (POLICY_VIOLATION), b (POLICY_VIOLATION), c (POLICY_VIOLATION)';
    expect(creator.failures(five)).to.equal(`creation failed: ${three} and 2 more`);
    expect(creator.failures(five.slice(0, 3))).to.equal(`creation failed: ${three}`);
    expect(creator.failures(topics('other'))).to.equal(undefined);
  });

  it('treats TOPIC_ALREADY_EXISTS as success (C-6)', async () => {
    const { creator, respond } = setUp();
    creator.create(topics('a'), TTL_MS);
    await respond({ name: 'a', error: 'TOPIC_ALREADY_EXISTS', message: 'Topic exists' });
    expect(creator.failures(topics('a'))).to.equal(undefined);
  });

  it('records a failure if the request fails or the response omits the topic (C-6)', async () => {
    const { clock, creator, requests, respond } = setUp();
    creator.create(topics('a', 'b'), TTL_MS);
    await respond(ok('a'));
    creator.create(topics('c'), TTL_MS);
    requests.at(-1)?.fail(new Error('No controller'));
    await clock.settle();
    expect(creator.failures(topics('a', 'b', 'c'))).to.equal(
      'creation failed: b (missing from the response), c (No controller)',
    );
  });

  it('records a failure if the request times out', async () => {
    const { clock, creator, requestedNames, respond } = setUp();
    creator.create(topics('a'), TTL_MS);
    await clock.advance(TIMEOUT_MS);
    expect(creator.failures(topics('a'))).to.equal(
      'creation failed: a (No response within 30000 ms)',
    );
    await respond(ok('a'));
    await clock.advance(TTL_MS);
    creator.create(topics('a'), TTL_MS);
    expect(requestedNames()).to.deep.equal([['a'], ['a']]);
  });

  it('caches at most 1000 failures and evicts the one that expires first (C-7)', async () => {
    const { creator, respond } = setUp();
    creator.create(topics('short'), TTL_MS);
    await respond(failed('short'));
    const names = Array.from({ length: 1000 }, (_, index) => `t${index}`);
    creator.create(topics(...names), 2 * TTL_MS);
    await respond(...names.map((name) => failed(name)));
    expect(creator.failures(topics('short'))).to.equal(undefined);
    expect(creator.failures(topics(...names))).to.match(/ and 997 more$/);
  });

  it('truncates long error messages', async () => {
    const { creator, respond } = setUp();
    creator.create(topics('a'), TTL_MS);
    await respond(failed('a', 'x'.repeat(1000)));
    expect(creator.failures(topics('a'))).to.equal(`creation failed: a (${'x'.repeat(199)}…)`);
  });

  it('creates standalone topics through createInCatalogue() (C-11)', async () => {
    const clock = new ManualClock();
    const catalogue = await Catalogue.open({
      keyValues: new MemoryKeyValues(),
      random: (count) => new Uint8Array(count),
      defaultPartitionCount: 1,
      limits: CATALOGUE_LIMITS,
    });
    const creator = new TopicCreator({
      createTopics: createInCatalogue(catalogue),
      exists: (name) => catalogue.view().topic(name) !== undefined,
      clock,
      log: new RecordingLogger(),
      timeoutMs: TIMEOUT_MS,
    });
    const newTopics: readonly CreatableTopic[] = [
      {
        name: 'app-store-changelog',
        partitions: 4,
        replicationFactor: -1,
        configs: [{ key: 'cleanup.policy', value: 'compact' }],
      },
      { name: 'app-other', partitions: 2, replicationFactor: 3, configs: [] },
    ];
    creator.create(newTopics, TTL_MS);
    await clock.settle();
    const created = catalogue
      .list()
      .map(({ name, partitionCount, configs }) => [name, partitionCount, [...configs]]);
    expect(created).to.deep.equal([['app-store-changelog', 4, [['cleanup.policy', 'compact']]]]);
    expect(creator.failures(newTopics)).to.equal(
      'creation failed: app-other (Cannot create topic app-other with replication factor 3: expected 1 or -1 on a single node)',
    );
  });
});
