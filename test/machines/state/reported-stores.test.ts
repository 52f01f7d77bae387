import { expect } from 'chai';
import type { KeyValue } from '../../../machines/model/topology.ts';
import {
  describeUnmovableStores,
  hasStoreReports,
  reportedStores,
  reportsExactlyOnce,
  reportsStores,
  settingsForStores,
  unmovableStores,
} from '../../../machines/state/reported-stores.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { GROUP_SETTINGS } from '../../support/machines/in-memory-coordinator.ts';
import {
  CUSTOM_REPORT,
  propertyReport,
  storeReport,
  UNLOGGED_REPORT,
} from '../../support/machines/store-reports.ts';

/** Returns a group with one member for each list of tags. */
function groupOf(...reports: readonly (readonly KeyValue[])[]): DrainFixture {
  const fixture = new DrainFixture();
  for (const [index, clientTags] of reports.entries())
    fixture.join(`m${index}`, { with: { clientTags } });
  return fixture;
}

describe('the reported stores of a group', () => {
  it('are those of any member, survive a failover, and go with their last reporter', () => {
    const fixture = groupOf(
      [],
      storeReport({ b: 'unlogged', 'a:1': 'unlogged' }),
      storeReport({ b: 'unlogged', c: 'custom' }),
    );
    fixture.coordinator.failOver();
    expect(reportedStores(fixture.group)).to.deep.equal({ unlogged: ['a:1', 'b'], custom: ['c'] });
    fixture.leave('m1');
    expect(reportedStores(fixture.group)).to.deep.equal({ unlogged: ['b'], custom: ['c'] });
    fixture.join('m2', { with: { clientTags: [] } });
    expect(fixture.group.reportCounts.size).to.equal(0);
  });

  it('ignore unknown values and other tags', () => {
    const clientTags = [...storeReport({ a: 'later' }, 'later'), { key: 'zone', value: 'custom' }];
    expect(groupOf(clientTags).group.reportCounts.size).to.equal(0);
    expect(
      [clientTags, storeReport()].map((tags) => reportsStores({ clientTags: tags })),
    ).to.deep.equal([false, true]);
  });

  it('show exactly-once only if no member reports at-least-once', () => {
    const [once, atLeast] = [storeReport({}, 'exactly_once_v2'), storeReport()];
    const groups = [groupOf([]), groupOf(atLeast), groupOf(once, atLeast), groupOf(once, [])];
    expect(
      groups.map(({ group }) => [hasStoreReports(group), reportsExactlyOnce(group)]),
    ).to.deep.equal([
      [false, false],
      [true, false],
      [true, false],
      [true, true],
    ]);
  });

  it('are unmovable unless they are listed, and are not derived again for a heartbeat', () => {
    const fixture = groupOf(storeReport({ a: 'unlogged', b: 'unlogged', c: 'custom' }));
    expect(unmovableStores(fixture.group, {})).to.deep.equal({
      unlogged: ['a', 'b'],
      custom: ['c'],
    });
    fixture.coordinator.settings = { ...GROUP_SETTINGS, movableStores: ['a', 'c', 'unknown'] };
    const stores = unmovableStores(fixture.group, fixture.coordinator.settings);
    expect(stores).to.deep.equal({ unlogged: ['b'], custom: [] });
    fixture.settle('m0');
    expect(unmovableStores(fixture.group, fixture.coordinator.settings)).to.equal(stores);
  });

  it('turn off standbys and warm-ups whatever is set, and only for a custom store', () => {
    const explicit = { ...GROUP_SETTINGS, numWarmupReplicas: 2, numStandbyReplicas: 1 };
    const defaults = { ...GROUP_SETTINGS, numWarmupReplicas: 2, drainWarmupsMax: 20 };
    const none = { numStandbyReplicas: 0, numWarmupReplicas: 0, drainWarmupsMax: 0 };
    const { group } = groupOf(CUSTOM_REPORT);
    for (const settings of [defaults, explicit]) {
      expect(settingsForStores(group, settings))
        .to.equal(settingsForStores(group, settings))
        .and.deep.equal({ ...settings, ...none });
    }
    const takeovers = { ...explicit, takeoverTimeoutMs: 4_000 };
    const timeouts = [takeovers, { ...takeovers, isStandbyOptional: true } as const].map(
      (settings) => settingsForStores(group, settings).takeoverTimeoutMs,
    );
    expect(timeouts).to.deep.equal([0, 4_000]);
    expect(settingsForStores(groupOf(UNLOGGED_REPORT).group, defaults)).to.equal(defaults);
  });

  it('start no epoch when a static member returns with another report, unlike its own tags', () => {
    const fixture = new DrainFixture();
    const zone = (value: string) => ({ key: 'zone', value });
    const epochs = [
      [zone('a')],
      [zone('a'), ...UNLOGGED_REPORT],
      [zone('a'), ...propertyReport(0)],
      [zone('a'), ...CUSTOM_REPORT],
      [zone('b'), ...CUSTOM_REPORT],
    ].map((clientTags) => {
      fixture.join('A', { with: { instanceId: 'i', clientTags } });
      fixture.leave('A', { instanceId: 'i', memberEpoch: -2 });
      return fixture.group.groupEpoch;
    });
    expect(epochs).to.deep.equal([2, 2, 2, 2, 3]);
  });
});

describe('describeUnmovableStores()', () => {
  it('names one store, and nothing if there is none', () => {
    expect(describeUnmovableStores('orders', { unlogged: [], custom: [] }, {})).to.equal(undefined);
    const command = 'headgate groups config orders --set streams.movable.stores=counts';
    expect(
      describeUnmovableStores('orders', { unlogged: ['counts'], custom: [] }, {}),
    ).to.deep.equal({
      cause: 'its store "counts" has no changelog, so a move would lose it',
      remedy: `If such a store may be lost, allow drains with: ${command}`,
      command,
    });
  });

  it('shortens the cause but not the command, which keeps the listed stores and is quoted', () => {
    const stores = { unlogged: ['a', 'b', 'c', '$d'], custom: ['e'] };
    expect(describeUnmovableStores("bob's app", stores, { movableStores: ['z'] })).to.include({
      cause: `its stores "a", "b", "c" and 1 more have no changelog, so a move would lose them, and its store "e" is none of Kafka's, so a warm-up would corrupt it if instances share a database`,
      command: `headgate groups config 'bob'"'"'s app' --set 'streams.movable.stores=z,a,b,c,$d,e'`,
    });
  });
});
