import { expect } from 'chai';
import { drainWarmupsMaxOf } from '../../machines/model/settings.ts';
import { EffectiveGroupSettings } from '../../src/app/group-settings.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { ConfigOverrides } from '../../src/store/config-overrides.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

const INTERVAL = 'group.streams.assignment.interval.ms';
const OFFLOAD = 'group.streams.assignor.offload.enable';

async function open(
  settings: Readonly<Record<string, string>> = {},
  keyValues = new MemoryKeyValues(),
) {
  const overrides = await ConfigOverrides.open(keyValues);
  const log = new RecordingLogger();
  const { config } = resolveConfig({ flags: settings });
  const effective = new EffectiveGroupSettings({ config, overrides, nodeId: 1, log });
  const set = (kind: 'broker' | 'group', name: string, key: string, value: string | null) =>
    overrides.alter(kind, name, new Map([[key, value]]), {
      validate: () => undefined,
      validateOnly: false,
    });
  const warnings = () => log.lines.filter(({ level }) => level === 'warn').map(({ text }) => text);
  return { effective, set, warnings, keyValues };
}

describe('EffectiveGroupSettings', () => {
  it('prefers group, then node, then cluster-wide, then startup values', async () => {
    const { effective, set } = await open({ [INTERVAL]: '10' });
    const intervals = () => ['g', 'own'].map((id) => effective.group(id).assignmentIntervalMs);
    await set('group', 'own', 'streams.assignment.interval.ms', '5');
    expect(intervals()).to.deep.equal([10, 5]);
    await set('broker', '', INTERVAL, '20');
    expect(intervals(), 'cluster-wide override').to.deep.equal([20, 5]);
    await set('broker', '1', INTERVAL, '30');
    expect(intervals(), 'override on this node').to.deep.equal([30, 5]);
    await set('broker', '2', INTERVAL, '40');
    expect(intervals(), 'override on another node').to.deep.equal([30, 5]);
    await set('group', 'own', 'streams.assignment.interval.ms', null);
    expect(intervals(), 'group override removed').to.deep.equal([30, 30]);
    await set('broker', '1', INTERVAL, null);
    await set('broker', '', INTERVAL, null);
    expect(intervals(), 'all overrides removed').to.deep.equal([10, 10]);
  });

  for (const [settings, limit] of [
    [{}, 20],
    [{ 'group.streams.max.warmup.replicas': '7' }, 7],
    [{ 'group.streams.num.warmup.replicas': '2' }, 2],
    [{ 'group.streams.num.warmup.replicas': '0' }, 0],
  ] as const) {
    it(`limits drains to ${limit} warm-ups with ${JSON.stringify(settings)}, or to the group's number`, async () => {
      const { effective, set } = await open(settings);
      const limits = [drainWarmupsMaxOf(effective.group('g'))];
      await set('broker', '', INTERVAL, '20');
      await set('group', 'g', 'streams.num.standby.replicas', '1');
      for (const value of ['2', '5', '0', null]) {
        await set('group', 'g', 'streams.num.warmup.replicas', value);
        limits.push(drainWarmupsMaxOf(effective.group('g')));
      }
      expect(limits).to.deep.equal([limit, 2, 5, 0, limit]);
    });
  }

  it('applies other dynamic broker settings', async () => {
    const { effective, set } = await open();
    await set('broker', '1', OFFLOAD, 'false');
    expect(effective.broker()).to.include({ assignorOffload: false, assignmentIntervalMs: 1_000 });
  });

  it('clamps a stored interval to the configured range and warns', async () => {
    const { effective, set, warnings } = await open();
    await set('broker', '1', INTERVAL, '99999');
    expect(effective.broker().assignmentIntervalMs).to.equal(15_000);
    expect(effective.group('g').assignmentIntervalMs).to.equal(15_000);
    expect(warnings()).to.deep.equal([
      `Broker setting: ${INTERVAL} is 99999, which is out of range; using 15000`,
    ]);
  });

  it('ignores a stored value that does not parse and warns', async () => {
    const { effective, set, warnings } = await open();
    await set('broker', '1', INTERVAL, 'soon');
    expect(effective.broker().assignmentIntervalMs).to.equal(1_000);
    expect(warnings()).to.deep.equal([
      `Broker setting: ${INTERVAL} is "soon", expected an integer from 0 to 2147483647; ` +
        'ignoring it',
    ]);
  });

  it('clamps a stored group override to the current broker limits', async () => {
    const first = await open();
    await first.set('group', 'g', 'streams.num.standby.replicas', '2');
    const second = await open({ 'group.streams.max.standby.replicas': '1' }, first.keyValues);
    expect(second.effective.group('g').numStandbyReplicas).to.equal(1);
    expect(second.warnings()).to.deep.equal([
      'Group setting: streams.num.standby.replicas is 2, out of bounds: 1 is used',
    ]);
    const third = await open({}, first.keyValues);
    expect(third.effective.group('g').numStandbyReplicas, 'the stored value is unchanged').to.equal(
      2,
    );
  });

  it("caches the settings with an application's defaults until a config changes", async () => {
    const { effective, set } = await open();
    const application = { numStandbyReplicas: 1, rackAwareAssignmentTags: 'zone,rack' };
    expect(effective.group('g', application))
      .to.equal(effective.group('g', application))
      .and.deep.include({ numStandbyReplicas: 1, rackAwareAssignmentTags: ['zone', 'rack'] });
    await set('group', 'g', 'streams.num.standby.replicas', '2');
    const counts = ['g', 'other'].map((id) => effective.group(id, application).numStandbyReplicas);
    expect(counts).to.deep.equal([2, 1]);
  });

  describe('the default takeover timeout', () => {
    const application = { numStandbyReplicas: 1, rackAwareAssignmentTags: '' };

    it('needs a standby, and leaves the heartbeat interval alone', async () => {
      const { effective } = await open();
      expect(effective.group('g').defaultTakeoverTimeoutMs).to.equal(undefined);
      expect(effective.group('g', application)).to.include({
        defaultTakeoverTimeoutMs: 20_000,
        takeoverTimeoutMs: 0,
        heartbeatIntervalMs: 5_000,
      });
    });

    for (const [name, value, expected] of [
      ['streams.takeover.timeout.ms', '0', undefined],
      ['streams.takeover.timeout.ms', '30000', undefined],
      ['streams.session.timeout.ms', '45000', undefined],
      ['streams.disconnect.timeout.ms', '-1', undefined],
      ['streams.disconnect.timeout.ms', '20001', undefined],
      ['streams.disconnect.timeout.ms', '10000', 20_000],
      ['streams.heartbeat.interval.ms', '10000', 40_000],
    ] as const) {
      it(`is ${expected ?? 'off'} with ${name}=${value} on the server or the group`, async () => {
        const server = await open({ [`group.${name}`]: value });
        const group = await open();
        await group.set('group', 'g', name, value);
        for (const { effective } of [server, group])
          expect(effective.group('g', application).defaultTakeoverTimeoutMs).to.equal(expected);
      });
    }

    it('is off in the kafka profile', async () => {
      const { effective } = await open({ 'protocol.profile': 'kafka' });
      expect(effective.group('g', application).defaultTakeoverTimeoutMs).to.equal(undefined);
    });
  });

  it('shares one object among groups without overrides', async () => {
    const { effective, set } = await open();
    expect(effective.group('a')).to.equal(effective.group('b'));
    await set('group', 'a', 'streams.num.standby.replicas', '1');
    expect(effective.group('a')).to.not.equal(effective.group('b'));
    expect(effective.group('a'), 'the object is cached').to.equal(effective.group('a'));
  });
});
