import { expect } from 'chai';
import { recordEvent, recordUnloggedStores } from '../../../machines/description/operations.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { groupVerdict } from '../../../src/admin/api/diagnosis/group-verdict.ts';
import { findUnloggedStores } from '../../../src/description/describe-stores.ts';
import { encodeVersion } from '../../../src/description/history.ts';
import { fromWire } from '../../../src/description/wire-format.ts';
import { descriptionWithStores, sampleDescription } from '../../description/samples.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

const STATIC = [{ instanceId: 'a' }, { instanceId: 'b' }];
const COMMAND = 'headgate groups config g --set streams.movable.stores=';

function reporting(stores: Readonly<Record<string, string>>): Partial<HeartbeatRequest> {
  const clientTags = [
    { key: 'headgate.processing.guarantee', value: 'at_least_once' },
    ...Object.entries(stores).map(([name, value]) => ({ key: `headgate.store.${name}`, value })),
  ];
  return { clientTags };
}

/** Starts a group whose description has its logged store, these ones and the global store `counts`. */
async function described(
  joins: readonly Partial<HeartbeatRequest>[],
  stores: readonly string[],
  settings: Partial<GroupSettings> = {},
): Promise<ObservedGroup> {
  const observed = await ObservedGroup.start(joins, settings);
  const { globalStores } = sampleDescription();
  const description = fromWire({ ...descriptionWithStores('store', ...stores), globalStores });
  const versions = [encodeVersion({ version: 1, topologyEpoch: 0, storedAtMs: 0, description })];
  observed.restart({ descriptions: { history: async () => ({ versions, current: 1 }) } });
  const { harness } = observed.group;
  const topology = harness.router.view('g')?.group.topology ?? expect.fail('No topology');
  const command = recordUnloggedStores(topology, findUnloggedStores('g', topology, description));
  await harness.settle(harness.router.decide('g', 'topology description', command));
  for (const event of ['OPERATION_BEGUN', 'STORED'] as const) await record(observed, event);
  await pass(observed, 5, 0);
  return observed;
}

function record({ group: { harness } }: ObservedGroup, event: Parameters<typeof recordEvent>[0]) {
  return harness.settle(harness.router.decide('g', 'topology description', recordEvent(event)));
}

describe('the finding about stores that prevent drains', () => {
  it("names any member's unlisted stores before a drain, with the command", async () => {
    const report = reporting({ cache: 'unlogged', seen: 'unlogged', index: 'custom' });
    const observed = await ObservedGroup.start([{}, report], { movableStores: ['cache'] });
    expect(observed.findings).to.deep.equal([
      `info unmovableStore: the group cannot be drained, because its store "seen" has no changelog, so a move would lose it, and its store "index" is none of Kafka's, so a warm-up would corrupt it if instances share a database`,
    ]);
    expect(observed.advice[0]?.endsWith(`${COMMAND}cache,seen,index`)).to.equal(true);
  });

  it('leaves the group healthy', () => {
    for (const kind of ['unmovableStore', 'unknownMovableStore'] as const)
      expect(groupVerdict('Stable', [{ kind, severity: 'info' }], 'none')).to.equal('Healthy');
  });

  it('names a store from the description, and says that a stop pauses its tasks', async () => {
    for (const joins of [STATIC, [{}, {}]]) {
      const observed = await described(joins, ['seen']);
      expect(observed.findings).to.deep.equal([
        'info unmovableStore: the group cannot be drained, because its store "seen" has no changelog, so a move would lose it',
      ]);
      expect(observed.advice).to.deep.equal([
        `An instance that stops keeps its tasks, which pause until it returns with its disk or its session ends. That protects a store on disk, but the topology description does not show whether a store is only in memory. If such a store may be lost, allow drains with: ${COMMAND}seen`,
      ]);
    }
  });

  it('is the only finding, and a warning, if a custom store costs the group its standbys', async () => {
    const report = reporting({ index: 'custom' });
    const observed = await ObservedGroup.start([report, report], { numStandbyReplicas: 1 });
    await pass(observed, 600, 0);
    expect(observed.findings).to.deep.equal([
      `warning unmovableStore: the group's standbys are off, and it cannot be drained, because its store "index" is none of Kafka's, so a warm-up would corrupt it if instances share a database`,
    ]);
    expect(observed.advice).to.deep.equal([
      `A task that moves pauses until it is restored. If instances share the store, "headgate groups config g --set streams.num.standby.replicas=0" ends this warning. If each has its own copy, allow standbys with: ${COMMAND}index`,
    ]);
  });

  it('is absent for logged stores, a listed store, and members that report none', async () => {
    const reporters = STATIC.map((join) => ({ ...join, ...reporting({}) }));
    for (const observed of [
      await described(STATIC, []),
      await described(STATIC, ['seen'], { movableStores: ['seen'] }),
      await described(reporters, ['seen']),
    ])
      expect(observed.findings).to.deep.equal([]);
  });
});

describe('the finding about unknown movable stores', () => {
  it('suggests the likely name, and accepts any store of the description', async () => {
    const movableStores = ['lookup-cahce', 'store', 'counts', 'zzz'];
    const observed = await described([{}], ['lookup-cache'], { movableStores });
    expect(observed.findings).to.deep.equal([
      'info unknownMovableStore: streams.movable.stores lists "lookup-cahce", "zzz", but the application has no store of that name',
      'info unmovableStore: the group cannot be drained, because its store "lookup-cache" has no changelog, so a move would lose it',
    ]);
    expect(observed.advice[0]).to.equal(
      'Did you mean "lookup-cache" instead of "lookup-cahce"? Correct the list, unless it is meant for another version.',
    );
  });

  it('claims only what the reports show if there is no description', async () => {
    const movableStores = ['cahce', 'index'];
    const report = reporting({ cache: 'unlogged', index: 'custom' });
    const observed = await ObservedGroup.start([report], { movableStores });
    expect(observed.findings[0]).to.equal(
      'info unknownMovableStore: streams.movable.stores lists "cahce", but no member reports a store of that name that prevents drains',
    );
    expect(observed.advice[0]).to.contain('Did you mean "cache"');
  });

  it('is absent while nothing shows the stores', async () => {
    const observed = await ObservedGroup.start([{}], { movableStores: ['anything'] });
    expect(observed.findings).to.deep.equal([]);
  });
});
