import { expect } from 'chai';
import { Catalogue, type CatalogueOutcome } from '../../src/cluster/catalogue.ts';
import type { ChangeOptions, NewTopic } from '../../src/server/ports.ts';
import type { KeyValues } from '../../src/store/key-values.ts';
import { CATALOGUE_LIMITS } from '../support/catalogue-limits.ts';
import { ScriptedKeyValues } from '../support/store/scripted-key-values.ts';

const APPLY = { validateOnly: false };

/** Replaces random bytes with a counter, so that topic ids are distinct and predictable. */
function sequentialBytes(): (count: number) => Uint8Array {
  let next = 0;
  return (count) => new Uint8Array(count).fill(next++, 0, 1);
}

function openOn(keyValues: KeyValues, limits = CATALOGUE_LIMITS): Promise<Catalogue> {
  return Catalogue.open({ keyValues, random: sequentialBytes(), defaultPartitionCount: 3, limits });
}

async function setUp() {
  const keyValues = new ScriptedKeyValues();
  const catalogue = await openOn(keyValues);
  const notifications: string[] = [];
  catalogue.onChange((names) => {
    for (const name of names) {
      notifications.push(`${name} ${catalogue.view().topic(name)?.partitionCount ?? 'gone'}`);
    }
  });
  return { keyValues, catalogue, notifications };
}

function newTopic(name: string, overrides: Partial<NewTopic> = {}): NewTopic {
  return { name, partitionCount: 1, replicationFactor: -1, configs: new Map(), ...overrides };
}

async function create(catalogue: Catalogue, topic: NewTopic, options: ChangeOptions) {
  const [outcome] = await catalogue.createAll([topic], options);
  return outcome ?? expect.fail('No outcome');
}

const formatOutcome = ({ error, message }: CatalogueOutcome) => `${error}: ${message}`;

describe('Catalogue', () => {
  it('createAll() publishes the valid topics together and skips invalid ones', async () => {
    const { catalogue } = await setUp();
    const batches: (readonly string[])[] = [];
    catalogue.onChange((names) => batches.push(names));
    const outcomes = await catalogue.createAll(
      [newTopic('a'), newTopic('b', { partitionCount: 0 }), newTopic('c'), newTopic('a')],
      APPLY,
    );
    expect(outcomes.map(({ error }) => error)).to.deep.equal([
      'NONE',
      'INVALID_PARTITIONS',
      'NONE',
      'TOPIC_ALREADY_EXISTS',
    ]);
    expect(batches).to.deep.equal([['a', 'c']]);
    expect(catalogue.list().map(({ name }) => name)).to.deep.equal(['a', 'c']);
  });

  it('createAll() assigns an id, publishes the topic and notifies listeners', async () => {
    const { catalogue, notifications } = await setUp();
    const configs = new Map([
      ['cleanup.policy', 'compact'],
      ['retention.ms', null],
    ]);
    const outcome = await create(catalogue, newTopic('in', { partitionCount: 2, configs }), APPLY);
    const topic = {
      name: 'in',
      topicId: 'AAAAAAAAQACAAAAAAAAAAA',
      partitionCount: 2,
      racks: [[], []],
      internal: false,
      configs: new Map([['cleanup.policy', 'compact']]),
    };
    expect(outcome).to.deep.equal({ error: 'NONE', message: null, topic });
    expect(catalogue.view().topic('in')).to.deep.equal(topic);
    expect(catalogue.byName('in')).to.deep.equal(topic);
    expect(catalogue.byId(topic.topicId)).to.deep.equal(topic);
    expect(catalogue.list()).to.deep.equal([topic]);
    expect(notifications).to.deep.equal(['in 2']);
  });

  it('createAll() uses the default partition count for -1', async () => {
    const { catalogue } = await setUp();
    const outcome = await create(catalogue, newTopic('in', { partitionCount: -1 }), APPLY);
    expect(outcome.topic?.partitionCount).to.equal(3);
  });

  it('createAll() rejects invalid topics and changes nothing', async () => {
    const { keyValues, catalogue, notifications } = await setUp();
    const config = (name: string, value: string) =>
      newTopic('in', { configs: new Map([[name, value]]) });
    const failures = [];
    for (const topic of [
      newTopic(''),
      newTopic('..'),
      newTopic('x'.repeat(250)),
      newTopic('a b'),
      newTopic('in', { partitionCount: 0 }),
      newTopic('in', { partitionCount: -2 }),
      newTopic('in', { partitionCount: 100_001 }),
      newTopic('in', { replicationFactor: 2 }),
      newTopic('in', { replicationFactor: 0 }),
      config('cleanup.polisy', 'compact'),
      config('cleanup.policy', 'compact,remove'),
    ]) {
      failures.push(formatOutcome(await create(catalogue, topic, APPLY)));
    }
    expect(failures).to.deep.equal([
      'INVALID_TOPIC_EXCEPTION: Topic name must not be empty',
      'INVALID_TOPIC_EXCEPTION: Topic name must not be ".."',
      'INVALID_TOPIC_EXCEPTION: Topic name has 250 characters; the maximum is 249',
      'INVALID_TOPIC_EXCEPTION: Topic name "a b" has characters other than letters, digits, ".", "_" and "-"',
      'INVALID_PARTITIONS: Cannot create topic in with 0 partitions: expected 1 to 100000, or -1',
      'INVALID_PARTITIONS: Cannot create topic in with -2 partitions: expected 1 to 100000, or -1',
      'INVALID_PARTITIONS: Cannot create topic in with 100001 partitions: expected 1 to 100000, or -1',
      'INVALID_REPLICATION_FACTOR: Cannot create topic in with replication factor 2: expected 1 or -1 on a single node',
      'INVALID_REPLICATION_FACTOR: Cannot create topic in with replication factor 0: expected 1 or -1 on a single node',
      'INVALID_CONFIG: Unknown topic config cleanup.polisy',
      'INVALID_CONFIG: Invalid value "compact,remove" for topic config cleanup.policy: expected compact, delete or both',
    ]);
    expect(keyValues.writes).to.have.length(0);
    expect(notifications).to.deep.equal([]);
  });

  it('createAll() accepts only the first of two concurrent calls for the same name', async () => {
    const { catalogue } = await setUp();
    const outcomes = await Promise.all([
      create(catalogue, newTopic('in'), APPLY),
      create(catalogue, newTopic('in'), APPLY),
    ]);
    expect(outcomes.map(formatOutcome)).to.deep.equal([
      'NONE: null',
      'TOPIC_ALREADY_EXISTS: Topic in already exists',
    ]);
    expect(catalogue.list()).to.have.length(1);
  });

  it('delete() removes a topic, and a recreated topic gets a new id', async () => {
    const { catalogue, notifications } = await setUp();
    const first = await create(catalogue, newTopic('in'), APPLY);
    expect(await catalogue.delete('in')).to.deep.equal(first);
    expect(catalogue.byId(first.topic?.topicId ?? '')).to.equal(undefined);
    expect(formatOutcome(await catalogue.delete('in'))).to.equal(
      'UNKNOWN_TOPIC_OR_PARTITION: Cannot delete topic in: it does not exist',
    );
    const second = await create(catalogue, newTopic('in'), APPLY);
    expect(second.topic?.topicId).not.to.equal(first.topic?.topicId);
    expect(notifications).to.deep.equal(['in 1', 'in gone', 'in 1']);
  });

  it('grow() only increases the partition count and leaves earlier views unchanged', async () => {
    const { catalogue, notifications } = await setUp();
    await create(catalogue, newTopic('in', { partitionCount: 2 }), APPLY);
    const before = catalogue.view();
    const { topic } = await catalogue.grow('in', 4, APPLY);
    expect([topic?.partitionCount, topic?.racks.length]).to.deep.equal([4, 4]);
    expect(before.topic('in')?.partitionCount).to.equal(2);
    expect(catalogue.view()).not.to.equal(before);
    const failures = [
      await catalogue.grow('in', 4, APPLY),
      await catalogue.grow('in', 3, APPLY),
      await catalogue.grow('in', 100_001, APPLY),
      await catalogue.grow('out', 4, APPLY),
    ];
    expect(failures.map(({ error }) => error)).to.deep.equal([
      'INVALID_PARTITIONS',
      'INVALID_PARTITIONS',
      'INVALID_PARTITIONS',
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
    expect(notifications).to.deep.equal(['in 2', 'in 4']);
  });

  it('alterConfigs() sets, removes and validates overrides', async () => {
    const { catalogue } = await setUp();
    await create(catalogue, newTopic('in', { configs: new Map([['retention.ms', '5']]) }), APPLY);
    const alter = (...pairs: [string, string | null][]) =>
      catalogue.alterConfigs('in', new Map(pairs), APPLY);
    expect((await alter(['retention.ms', null], ['segment.ms', '7'])).error).to.equal('NONE');
    expect((await alter(['retention.ms', '-2'])).error).to.equal('INVALID_CONFIG');
    expect([...(catalogue.byName('in')?.configs ?? [])]).to.deep.equal([['segment.ms', '7']]);
  });

  it('validates but changes nothing with validateOnly', async () => {
    const { keyValues, catalogue } = await setUp();
    const dry = { validateOnly: true };
    const outcome = await create(catalogue, newTopic('in', { partitionCount: 5 }), dry);
    expect([outcome.error, outcome.topic?.partitionCount]).to.deep.equal(['NONE', 5]);
    expect((await create(catalogue, newTopic('in', { partitionCount: 0 }), dry)).error).to.equal(
      'INVALID_PARTITIONS',
    );
    expect(catalogue.list()).to.deep.equal([]);
    expect(keyValues.writes).to.have.length(0);
  });

  it('restores its topics after a restart', async () => {
    const { keyValues, catalogue } = await setUp();
    await create(catalogue, newTopic('b', { partitionCount: 2 }), APPLY);
    await create(catalogue, newTopic('a', { configs: new Map([['segment.ms', '7']]) }), APPLY);
    await create(catalogue, newTopic('c'), APPLY);
    await catalogue.grow('b', 6, APPLY);
    await catalogue.delete('c');
    const reopened = await openOn(keyValues);
    expect(reopened.list()).to.deep.equal(catalogue.list());
    expect(reopened.list().map(({ name }) => name)).to.deep.equal(['a', 'b']);
    expect(keyValues.writes.every(({ sync }) => sync)).to.equal(true);
  });

  it('does not publish a change whose write failed', async () => {
    const { keyValues, catalogue, notifications } = await setUp();
    keyValues.failNext();
    const [failed, succeeded] = await Promise.all([
      create(catalogue, newTopic('a'), APPLY),
      create(catalogue, newTopic('b'), APPLY),
    ]);
    expect(formatOutcome(failed)).to.equal('UNKNOWN_SERVER_ERROR: Injected write failure');
    expect(formatOutcome(succeeded)).to.equal('NONE: null');
    expect(notifications).to.deep.equal(['b 1']);
  });

  it('marks __consumer_offsets as internal', async () => {
    const { catalogue } = await setUp();
    const outcome = await create(catalogue, newTopic('__consumer_offsets'), APPLY);
    expect(outcome.topic?.internal).to.equal(true);
  });
});

describe('the limits of a Catalogue', () => {
  const TEN_PARTITIONS = { ...CATALOGUE_LIMITS, entriesMax: 10 };
  const THREE_TOPICS = { ...CATALOGUE_LIMITS, heapBytes: 3 * 8_192 };
  const sized = (name: string, partitionCount: number) => newTopic(name, { partitionCount });
  const errorsOf = (outcomes: readonly CatalogueOutcome[]) => outcomes.map(({ error }) => error);

  for (const validateOnly of [false, true]) {
    it(`counts the earlier topics of a request, with validateOnly=${validateOnly}`, async () => {
      const catalogue = await openOn(new ScriptedKeyValues(), TEN_PARTITIONS);
      const topics = [sized('a', 6), sized('b', 5), sized('c', 4)];
      expect(
        (await catalogue.createAll(topics, { validateOnly })).map(formatOutcome),
      ).to.deep.equal([
        'NONE: null',
        'POLICY_VIOLATION: Cannot create topic b: all topics would have 11 partitions, but the limit is 10. Delete unused topics, or raise request.entries.max.',
        'NONE: null',
      ]);
      expect(catalogue.list().map(({ name }) => name)).to.deep.equal(
        validateOnly ? [] : ['a', 'c'],
      );
    });
  }

  it('follows growth, config changes and deletions', async () => {
    const catalogue = await openOn(new ScriptedKeyValues(), TEN_PARTITIONS);
    await catalogue.createAll([sized('a', 2), sized('b', 2)], APPLY);
    const outcomes = [
      await catalogue.alterConfigs('a', new Map([['segment.ms', '7']]), APPLY),
      await catalogue.grow('a', 8, APPLY),
      await catalogue.grow('b', 3, APPLY),
      await catalogue.delete('a'),
      await catalogue.grow('b', 10, APPLY),
    ];
    expect(errorsOf(outcomes)).to.deep.equal(['NONE', 'NONE', 'POLICY_VIOLATION', 'NONE', 'NONE']);
  });

  it('allows fewer topics on a small heap, and still reports one that exists', async () => {
    const catalogue = await openOn(new ScriptedKeyValues(), THREE_TOPICS);
    await catalogue.createAll([newTopic('a'), newTopic('b')], APPLY);
    const outcomes = await catalogue.createAll(
      [newTopic('c'), newTopic('d'), newTopic('a')],
      APPLY,
    );
    expect(outcomes.map(formatOutcome)).to.deep.equal([
      'NONE: null',
      'POLICY_VIOLATION: Cannot create topic d: there would be 4 topics, but the limit is 3. Delete unused topics, or raise the heap limit with --max-old-space-size.',
      'TOPIC_ALREADY_EXISTS: Topic a already exists',
    ]);
  });

  for (const [subject, limits] of Object.entries({
    partitions: TEN_PARTITIONS,
    topics: THREE_TOPICS,
  })) {
    it(`opens a store with too many ${subject}, and refuses only growth`, async () => {
      const { keyValues, catalogue: earlier } = await setUp();
      await earlier.createAll(
        [...'abcde'].map((name) => sized(name, 3)),
        APPLY,
      );
      const catalogue = await openOn(keyValues, limits);
      expect(catalogue.list()).to.deep.equal(earlier.list());
      const outcomes = [
        await create(catalogue, newTopic('f'), APPLY),
        await catalogue.alterConfigs('a', new Map([['segment.ms', '7']]), APPLY),
        await catalogue.delete('b'),
      ];
      expect(errorsOf(outcomes)).to.deep.equal(['POLICY_VIOLATION', 'NONE', 'NONE']);
    });
  }
});
