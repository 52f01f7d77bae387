import { expect } from 'chai';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import type { Subtopology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import type { Effect } from '../../../machines/state/decision.ts';
import { decideSearch, decideSearchFinished } from '../../../machines/topology/patterns.ts';
import { resolveTopology } from '../../../machines/topology/resolve-topology.ts';
import { copartitionedTopics } from '../../../machines/topology/topology.ts';
import { keepingAssignor } from '../../support/assignors/keeping-assignor.ts';
import { fc } from '../../support/fast-check.ts';
import { GROUP_ID, InMemoryCoordinator } from '../../support/machines/in-memory-coordinator.ts';
import {
  copartition,
  subtopology,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';

const READS_PATTERN = topology(subtopology('0', { sourceTopicRegex: ['in-.*'] }));
const client = { clientId: 'c', clientHost: '/127.0.0.1', apiVersion: 1 };

function join(overrides: Partial<HeartbeatRequest> = {}): HeartbeatRequest {
  return {
    groupId: GROUP_ID,
    memberId: 'A',
    memberEpoch: 0,
    endpointInformationEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 60_000,
    topology: READS_PATTERN,
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: 'p',
    userEndpoint: null,
    clientTags: null,
    taskOffsets: null,
    taskEndOffsets: null,
    shutdownApplication: false,
    ...overrides,
  };
}

const heartbeat = (memberEpoch: number): HeartbeatRequest =>
  join({
    memberEpoch,
    topology: null,
    activeTasks: null,
    standbyTasks: null,
    warmupTasks: null,
    rebalanceTimeoutMs: -1,
  });

/** A group of one member that reads `in-a` through a pattern. */
function joinedGroup(): InMemoryCoordinator {
  const coordinator = new InMemoryCoordinator(keepingAssignor);
  coordinator.setTopic('in-a', 2);
  coordinator.heartbeat(join(), client);
  return coordinator;
}

const searchResult = (topicsVersion: number, ...topics: readonly string[]): PatternSearch => ({
  kind: 'found',
  topicsVersion,
  matches: [{ pattern: 'in-.*', topics }],
});

/** Returns the source topics of the configured topology. */
const sources = ({ entry }: InMemoryCoordinator) =>
  entry.transient.configured?.subtopologies[0]?.sourceTopics;

describe('decideHeartbeat() with patterns', () => {
  it('applies the search result of a join only if it is newer (R-6)', () => {
    const coordinator = joinedGroup();
    coordinator.setTopic('in-b', 2);
    coordinator.heartbeat(join({ memberId: 'B', patternSearch: searchResult(0) }), client);
    expect(sources(coordinator)).to.deep.equal(['in-a']);
    coordinator.heartbeat(join({ memberId: 'C' }), client);
    expect(sources(coordinator)).to.deep.equal(['in-a', 'in-b']);
  });

  it('asks the first member to retry, and creates no group, while searches fail (R-7)', () => {
    const coordinator = new InMemoryCoordinator(keepingAssignor);
    coordinator.searchFailure = 'away';
    const { response, records } = coordinator.heartbeat(join(), client);
    expect([
      response?.error,
      response?.errorMessage,
      records,
      coordinator.existingEntry,
    ]).to.deep.equal([
      'COORDINATOR_LOAD_IN_PROGRESS',
      'Source topic patterns are not resolved yet: away',
      [],
      undefined,
    ]);
  });

  it("accepts a join whose search failed if the group's patterns are resolved", () => {
    const coordinator = joinedGroup();
    const patternSearch = { kind: 'failed', reason: 'away' } as const;
    const { response } = coordinator.heartbeat(join({ memberId: 'B', patternSearch }), client);
    expect(response?.error).to.equal('NONE');
  });

  it('reports why a pattern is unusable, and recovers after a successful search', () => {
    const coordinator = new InMemoryCoordinator(keepingAssignor);
    coordinator.setTopic('in-a', 2);
    const patternSearch = { kind: 'unusable', reason: 'pattern in-.* matches 7 topics' } as const;
    const { response } = coordinator.heartbeat(join({ patternSearch }), client);
    expect(response?.statuses).to.deep.equal([
      {
        status: 'MISSING_SOURCE_TOPICS',
        detail: 'Source topics are missing: pattern in-.*: pattern in-.* matches 7 topics',
      },
    ]);
    coordinator.heartbeat(join(), client);
    expect(sources(coordinator)).to.deep.equal(['in-a']);
  });

  it('clears a pattern error from the status even if no topic changed', () => {
    const coordinator = new InMemoryCoordinator(keepingAssignor);
    const patternSearch = { kind: 'unusable', reason: 'too many matches' } as const;
    coordinator.heartbeat(join({ patternSearch }), client);
    const { response } = coordinator.heartbeat(join({ patternSearch: searchResult(1) }), client);
    expect(response?.statuses.map(({ detail }) => detail)).to.deep.equal([
      'Source topics are missing: pattern in-.*',
    ]);
  });
});

describe('decideSearchFinished()', () => {
  const search = searchResult(99, 'in-a', 'in-b');
  const outcomeFor = ({ entry }: InMemoryCoordinator) => ({
    incarnation: entry.transient.incarnation,
    topologyEpoch: 0,
    search,
  });

  it('marks the group for a metadata refresh and writes no records (R-6, R-7)', () => {
    const coordinator = joinedGroup();
    const { entry } = coordinator;
    const decision = decideSearchFinished(entry, outcomeFor(coordinator), coordinator.context());
    expect(decision?.records).to.deep.equal([]);
    expect(decision?.transient.refreshDue).to.equal(true);
    expect(decision?.because).to.deep.equal(['Source topic patterns now also match in-b']);
  });

  it('updates only the version if the matches are unchanged', () => {
    const coordinator = joinedGroup();
    const { entry } = coordinator;
    const outcome = { ...outcomeFor(coordinator), search: searchResult(99, 'in-a') };
    const decision = decideSearchFinished(entry, outcome, coordinator.context());
    expect(decision?.because).to.deep.equal([]);
    const { patterns, ...transient } = entry.transient;
    expect(decision?.transient).to.deep.equal({
      ...transient,
      patterns: { ...patterns, resolved: { ...patterns.resolved, topicsVersion: 99 } },
    });
  });

  it('drops a result for a deleted or recreated group (OFF-2)', () => {
    const coordinator = joinedGroup();
    const outcome = { ...outcomeFor(coordinator), incarnation: 77 };
    const context = coordinator.context();
    expect(decideSearchFinished(coordinator.entry, outcome, context)).to.equal(undefined);
    expect(decideSearchFinished(undefined, outcome, context)).to.equal(undefined);
  });

  it('drops a result for another topology epoch and marks a new search as due', () => {
    const coordinator = joinedGroup();
    const outcome = { ...outcomeFor(coordinator), topologyEpoch: 4 };
    const decision = decideSearchFinished(coordinator.entry, outcome, coordinator.context());
    const { transient } = coordinator.entry;
    expect(decision?.transient).to.deep.equal({
      ...transient,
      patterns: { ...transient.patterns, due: true },
    });
  });

  for (const bad of [
    { kind: 'failed', reason: 'away' },
    { kind: 'refused', error: 'INVALID_REGULAR_EXPRESSION', reason: 'odd' },
    { kind: 'unusable', reason: 'too many' },
  ] as const) {
    it(`keeps the previous matches if the result is "${bad.kind}" (R-7)`, () => {
      const coordinator = joinedGroup();
      const outcome = { ...outcomeFor(coordinator), search: bad };
      const decision = decideSearchFinished(coordinator.entry, outcome, coordinator.context());
      const { transient } = coordinator.entry;
      expect(decision?.transient.patterns.resolved).to.deep.equal(transient.patterns.resolved);
      expect(decision?.transient.refreshDue).to.equal(false);
      expect(decision?.because.join()).to.contain(bad.reason);
    });
  }
});

describe('decideSearch()', () => {
  const searches = (effects: readonly Effect[]) =>
    effects.flatMap((effect) => (effect.type === 'searchTopics' ? [effect.query] : []));

  it('runs one search at a time, at least 10 s after the previous one (R-6)', () => {
    const coordinator = joinedGroup();
    const due = () => ({
      ...coordinator.entry,
      transient: {
        ...coordinator.entry.transient,
        patterns: { ...coordinator.entry.transient.patterns, due: true },
      },
    });
    expect(decideSearch(due(), coordinator.context())).to.equal(undefined);
    coordinator.nowMs += 10_000;
    const decision = decideSearch(due(), coordinator.context());
    expect(searches(decision?.effects ?? [])).to.deep.equal([
      {
        incarnation: coordinator.entry.transient.incarnation,
        topologyEpoch: 0,
        patterns: ['in-.*'],
      },
    ]);
    const searching = {
      ...coordinator.entry,
      transient: decision?.transient ?? coordinator.entry.transient,
    };
    coordinator.nowMs += 600_000;
    expect(decideSearch(searching, coordinator.context())).to.equal(undefined);
  });

  it('searches immediately if the wall clock moved backwards', () => {
    const coordinator = joinedGroup();
    coordinator.nowMs -= 1;
    const { entry } = coordinator;
    const transient = { ...entry.transient, patterns: { ...entry.transient.patterns, due: true } };
    const decision = decideSearch({ ...entry, transient }, coordinator.context());
    expect(searches(decision?.effects ?? [])).to.have.length(1);
  });

  it('does not search for an empty group', () => {
    const coordinator = joinedGroup();
    coordinator.heartbeat({ ...heartbeat(-1) }, client);
    coordinator.nowMs += 600_000;
    expect(decideSearch(coordinator.entry, coordinator.context())).to.equal(undefined);
  });
});

describe('resolveTopology()', () => {
  it('excludes Kafka internal topics, explicitly named topics and deleted topics (R-3)', () => {
    const { topology: resolved } = resolveTopology(
      topology(
        subtopology('0', { sourceTopicRegex: ['.*'] }),
        subtopology('1', { sourceTopics: ['named'] }),
      ),
      [{ pattern: '.*', topics: ['__consumer_offsets', 'gone', 'in', 'named'] }],
      topicsOf({ __consumer_offsets: 50, in: 1, named: 1 }),
    );
    expect(resolved.subtopologies.map((sub) => sub.sourceTopics)).to.deep.equal([
      ['in'],
      ['named'],
    ]);
  });

  it('leaves a topology unchanged if it has no patterns or no matches', () => {
    const plain = topology(subtopology('0', { sourceTopics: ['in'] }));
    expect(resolveTopology(plain, [], topicsOf({})).topology).to.deep.equal(plain);
    expect(resolveTopology(READS_PATTERN, [], topicsOf({})).topology).to.deep.equal(READS_PATTERN);
  });

  it('reports a conflict only if different subtopologies match the same topic (R-5)', () => {
    const matches = [
      { pattern: 'a.*', topics: ['ab'] },
      { pattern: '.*b', topics: ['ab'] },
    ];
    const resolve = (...subtopologies: readonly Subtopology[]) =>
      resolveTopology(topology(...subtopologies), matches, topicsOf({ ab: 1 }));
    const single = resolve(subtopology('0', { sourceTopicRegex: ['a.*', '.*b'] }));
    expect([single.conflict, single.topology.subtopologies[0]?.sourceTopics]).to.deep.equal([
      undefined,
      ['ab'],
    ]);
    const both = resolve(
      subtopology('0', { sourceTopicRegex: ['a.*'] }),
      subtopology('1', { sourceTopicRegex: ['.*b'] }),
    );
    expect(both.conflict).to.equal('ab');
  });

  it('adds matched topics to the copartition group of their pattern (V-5)', async () => {
    const names = ['a', 'b', 'c', 'd'];
    const patterns = ['p', 'q', 'r'];
    const indexes = (length: number) => fc.uniqueArray(fc.nat({ max: length - 1 }));
    await fc.assert(
      fc.property(
        fc.array(fc.subarray(names), { minLength: 3, maxLength: 3 }),
        indexes(2),
        indexes(3),
        (matched, sourceTopics, sourceTopicRegex) => {
          const single = subtopology('0', {
            sourceTopics: ['x', 'y'],
            sourceTopicRegex: patterns,
            copartitionGroups: [copartition({ sourceTopics, sourceTopicRegex })],
          });
          const matches = patterns.map((pattern, index) => ({
            pattern,
            topics: matched[index] ?? [],
          }));
          const view = topicsOf({ a: 1, b: 1, c: 1, d: 1 });
          const [resolved] = resolveTopology(topology(single), matches, view).topology
            .subtopologies;
          const [group] = resolved?.copartitionGroups ?? [];
          if (resolved === undefined || group === undefined)
            throw new Error('The resolved topology has no copartition group');
          const expected = new Set([
            ...sourceTopics.map((index) => ['x', 'y'][index] ?? ''),
            ...sourceTopicRegex.flatMap((index) => matched[index] ?? []),
          ]);
          expect(copartitionedTopics(resolved, group)).to.deep.equal([...expected].sort());
        },
      ),
    );
  });
});
