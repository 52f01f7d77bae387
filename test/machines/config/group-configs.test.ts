import { expect } from 'chai';
import { groupConfigs, validateGroupConfigs } from '../../../machines/config/group-configs.ts';
import { resolveGroupSettings } from '../../../machines/config/resolve-group-settings.ts';
import { fc } from '../../support/fast-check.ts';
import { BROKER } from './group-config-samples.ts';

const EXPECTED_OFFSET_RESET =
  'earliest, latest or by_duration: followed by a duration such as PT1H';

const violationsOf = (overrides: Record<string, string>, broker = BROKER) =>
  validateGroupConfigs(new Map(Object.entries(overrides)), broker, new Set(Object.keys(overrides)));

describe('validateGroupConfigs()', () => {
  const invalidCases: [string, string, string][] = [
    ['streams.session.timeout.ms', '44999', 'a whole number from 45000 to 60000'],
    ['streams.session.timeout.ms', '60001', 'a whole number from 45000 to 60000'],
    ['streams.session.timeout.ms', '', 'a whole number from 45000 to 60000'],
    ['streams.takeover.timeout.ms', '3999', '0 (off) or a whole number from 4000 to 2147483647'],
    ['streams.takeover.timeout.ms', '-1', '0 (off) or a whole number from 4000 to 2147483647'],
    ['streams.heartbeat.interval.ms', '4999', 'a whole number from 5000 to 15000'],
    ['streams.heartbeat.interval.ms', '15001', 'a whole number from 5000 to 15000'],
    ['streams.num.standby.replicas', '3', 'a whole number from 0 to 2'],
    ['streams.num.standby.replicas', '-1', 'a whole number from 0 to 2'],
    ['streams.num.standby.replicas', 'two', 'a whole number from 0 to 2'],
    ['streams.num.standby.replicas', '1.5', 'a whole number from 0 to 2'],
    ['streams.initial.rebalance.delay.ms', '-1', 'a whole number from 0 to 2147483647'],
    ['streams.initial.rebalance.delay.ms', '2147483648', 'a whole number from 0 to 2147483647'],
    ['streams.assignment.interval.ms', '15001', 'a whole number from 0 to 15000'],
    ['streams.assignment.interval.ms', '-1', 'a whole number from 0 to 15000'],
    ['streams.assignor.offload.enable', 'maybe', 'true or false'],
    ['streams.task.offset.interval.ms', '14999', 'a whole number from 15000 to 2147483647'],
    ['streams.num.warmup.replicas', '21', 'a whole number from 0 to 20'],
    ['streams.num.warmup.replicas', '-1', 'a whole number from 0 to 20'],
    [
      'streams.rack.aware.assignment.tags',
      'zone, zone',
      'a comma-separated list of unique, non-empty names',
    ],
    [
      'streams.rack.aware.assignment.tags',
      'zone,,cluster',
      'a comma-separated list of unique, non-empty names',
    ],
    ['streams.acceptable.recovery.lag', '-1', 'a whole number from 0 to 9223372036854775807'],
    ['streams.assignor.name', 'random', 'one of sticky, balanced'],
    ['streams.assignor.name', 'STICKY', 'one of sticky, balanced'],
    ['streams.assignor.name', '', 'one of sticky, balanced'],
    ['streams.no.such.key', '1', 'a known group config'],
    ['group.streams.num.standby.replicas', '1', 'a known group config'],
    ['consumer.session.timeout.ms', '1', 'a whole number from 45000 to 60000'],
    ['share.isolation.level', 'none', 'one of read_committed, read_uncommitted'],
    ['share.auto.offset.reset', 'none', EXPECTED_OFFSET_RESET],
    ['share.auto.offset.reset', 'by_duration:', EXPECTED_OFFSET_RESET],
    ['share.auto.offset.reset', 'by_duration:1h', EXPECTED_OFFSET_RESET],
    ['share.auto.offset.reset', 'by_duration:PT', EXPECTED_OFFSET_RESET],
  ];
  for (const [key, actual, expected] of invalidCases) {
    it(`rejects ${key} = "${actual}"`, () => {
      expect(violationsOf({ [key]: actual })).to.deep.equal([{ key, actual, expected }]);
    });
  }

  it('reports all violations together', () => {
    const keys = { 'streams.no.such.key': '1', 'streams.num.warmup.replicas': '99' };
    expect(violationsOf(keys).map((violation) => violation.key)).to.deep.equal(Object.keys(keys));
  });

  it('accepts boundary values and exact 64-bit integers', () => {
    expect(
      violationsOf({
        'streams.session.timeout.ms': '60000',
        'streams.heartbeat.interval.ms': '15000',
        'streams.num.standby.replicas': '2',
        'streams.initial.rebalance.delay.ms': '0',
        'streams.assignment.interval.ms': '15000',
        'streams.assignor.offload.enable': 'FALSE',
        'streams.task.offset.interval.ms': '15000',
        'streams.num.warmup.replicas': ' 20 ',
        'streams.rack.aware.assignment.tags': 'zone, cluster',
        'streams.acceptable.recovery.lag': '9223372036854775807',
        'streams.assignor.name': 'balanced',
      }),
    ).to.deep.equal([]);
    expect(violationsOf({ 'streams.rack.aware.assignment.tags': '' })).to.deep.equal([]);
  });

  it('accepts configs of other group types', () => {
    expect(
      violationsOf({
        'consumer.session.timeout.ms': '50000',
        'share.record.lock.duration.ms': '20000',
        'errors.deadletterqueue.topic.name': 'dlq',
        'share.auto.offset.reset': 'by_duration:P1DT2.5S',
      }),
    ).to.deep.equal([]);
  });

  const staleOverrides: [string, string][] = [
    ['streams.assignor.name', 'gone'],
    ['streams.num.standby.replicas', '3'],
    ['streams.session.timeout.ms', '1000'],
    ['streams.heartbeat.interval.ms', '50000'],
    ['streams.rack.aware.assignment.tags', 'zone,zone'],
    ['streams.no.such.key', '1'],
  ];
  for (const [key, value] of staleOverrides) {
    it(`ignores the invalid stored override ${key} = "${value}" when other configs change`, () => {
      const change = new Map([
        ['streams.num.warmup.replicas', '3'],
        ['streams.acceptable.recovery.lag', '-1'],
      ]);
      expect(
        validateGroupConfigs(new Map([[key, value], ...change]), BROKER, change),
      ).to.deep.equal([
        {
          key: 'streams.acceptable.recovery.lag',
          actual: '-1',
          expected: 'a whole number from 0 to 9223372036854775807',
        },
      ]);
    });
  }

  it('compares the effective session timeout and heartbeat interval when either changes', () => {
    const heartbeat = 'streams.heartbeat.interval.ms';
    const session = 'streams.session.timeout.ms';
    const contradictory = { ...BROKER, sessionTimeoutMsMin: 1_000 };
    const both = new Map([
      [session, '5000'],
      [heartbeat, '6000'],
    ]);
    const validateChange = (changed: string, broker = contradictory) =>
      validateGroupConfigs(both, broker, new Set([changed]));
    const violation = {
      key: session,
      actual: '5000',
      expected: `more than ${heartbeat}, which is 6000`,
    };
    expect([
      validateChange(session),
      validateChange(heartbeat),
      validateChange('streams.num.warmup.replicas'),
    ]).to.deep.equal([[violation], [violation], []]);
    // The stored session timeout is clamped to 45,000 ms, which exceeds the interval.
    expect(validateChange(heartbeat, BROKER)).to.deep.equal([]);
  });

  it('uses the broker default for an unset session timeout or heartbeat interval', () => {
    const wide = { ...BROKER, sessionTimeoutMsMin: 1_000, heartbeatIntervalMsMax: 50_000 };
    const session = 'streams.session.timeout.ms';
    const heartbeat = 'streams.heartbeat.interval.ms';
    expect(violationsOf({ [session]: '5000' }, wide)).to.deep.equal([
      { key: session, actual: '5000', expected: `more than ${heartbeat}, which is 5000` },
    ]);
    expect(violationsOf({ [heartbeat]: '45000' }, wide)).to.deep.equal([
      { key: session, actual: '45000', expected: `more than ${heartbeat}, which is 45000` },
    ]);
    expect(violationsOf({ [heartbeat]: '44999' }, wide)).to.deep.equal([]);
    expect(violationsOf({ [session]: '6000', [heartbeat]: '5500' }, wide)).to.deep.equal([]);
  });
});

describe('resolveGroupSettings()', () => {
  function resolve(overrides: Record<string, string>, broker = BROKER) {
    const warnings: string[] = [];
    const settings = resolveGroupSettings(broker, new Map(Object.entries(overrides)), (text) =>
      warnings.push(text),
    );
    return { settings, warnings };
  }

  const defaults = {
    sessionTimeoutMs: 45_000,
    disconnectTimeoutMs: 10_000,
    takeoverTimeoutMs: 0,
    loadWindowMs: 0,
    heartbeatIntervalMs: 5_000,
    numStandbyReplicas: 0,
    numWarmupReplicas: 2,
    drainWarmupsMax: 20,
    acceptableRecoveryLag: 10_000n,
    taskOffsetIntervalMs: 60_000,
    initialRebalanceDelayMs: 3_000,
    assignmentIntervalMs: 1_000,
    rackAwareAssignmentTags: [],
    assignorName: 'sticky',
    assignorSelected: false,
  };

  it('uses the broker defaults if the group has no overrides', () => {
    expect(resolve({})).to.deep.equal({ settings: defaults, warnings: [] });
  });

  describe('with a takeover timeout', () => {
    const configs = { 'streams.takeover.timeout.ms': '4000', 'streams.num.standby.replicas': '1' };
    const server = { ...BROKER, heartbeatIntervalMsMin: 1_000 };
    const cases = [
      ['shortens the heartbeat interval', {}, {}, [4_000, 1_000]],
      [
        'keeps the group’s interval',
        { 'streams.heartbeat.interval.ms': '2000' },
        {},
        [8_000, 2_000],
      ],
      ['keeps the server’s minimum', {}, { heartbeatIntervalMsMin: 3_000 }, [12_000, 3_000]],
      ['is off without standbys', { 'streams.num.standby.replicas': '0' }, {}, [0, 5_000]],
      ['is off in the kafka profile', {}, { allowsTakeovers: false }, [0, 5_000]],
      [
        'lets a group opt out of the server’s',
        { 'streams.takeover.timeout.ms': '0' },
        { takeoverTimeoutMs: 4_000 },
        [0, 5_000],
      ],
    ] as const;
    it('ignores optional standbys in the kafka profile', () => {
      const overrides = {
        'streams.takeover.timeout.ms': '4000',
        'streams.takeover.standby.required': 'false',
      };
      expect(resolve(overrides, server).settings).to.include({
        takeoverTimeoutMs: 4_000,
        isStandbyOptional: true,
      });
      expect(resolve(overrides, { ...server, allowsTakeovers: false }).settings).to.deep.equal(
        defaults,
      );
    });

    for (const [title, overrides, broker, expected] of cases) {
      it(title, () => {
        const { settings, warnings } = resolve(
          { ...configs, ...overrides },
          { ...server, ...broker },
        );
        expect([settings.takeoverTimeoutMs, settings.heartbeatIntervalMs]).to.deep.equal(expected);
        expect(warnings).to.deep.equal([]);
      });
    }
  });

  it('applies every override', () => {
    const overrides = {
      'streams.session.timeout.ms': '50000',
      'streams.disconnect.timeout.ms': '-1',
      'streams.takeover.timeout.ms': '25000',
      'streams.load.window.ms': ' +30000',
      'streams.heartbeat.interval.ms': '6000',
      'streams.num.standby.replicas': '2',
      'streams.num.warmup.replicas': '20',
      'streams.acceptable.recovery.lag': '9007199254740993',
      'streams.task.offset.interval.ms': '15000',
      'streams.initial.rebalance.delay.ms': '7',
      'streams.assignment.interval.ms': '15000',
      'streams.rack.aware.assignment.tags': 'zone, cluster',
      'streams.assignor.name': 'balanced',
      'streams.assignor.offload.enable': 'false',
      'consumer.session.timeout.ms': '50000',
    };
    expect(resolve(overrides)).to.deep.equal({
      settings: {
        sessionTimeoutMs: 50_000,
        disconnectTimeoutMs: -1,
        isDisconnectTimeoutSet: true,
        takeoverTimeoutMs: 25_000,
        loadWindowMs: 30_000,
        heartbeatIntervalMs: 6_000,
        numStandbyReplicas: 2,
        numWarmupReplicas: 20,
        acceptableRecoveryLag: 9007199254740993n,
        taskOffsetIntervalMs: 15_000,
        initialRebalanceDelayMs: 7,
        assignmentIntervalMs: 15_000,
        rackAwareAssignmentTags: ['zone', 'cluster'],
        assignorName: 'balanced',
        assignorSelected: true,
      },
      warnings: [],
    });
  });

  it("clamps stored values to the broker's bounds and warns", () => {
    expect(
      resolve({
        'streams.session.timeout.ms': '99999',
        'streams.num.standby.replicas': '5',
        'streams.task.offset.interval.ms': '1',
      }),
    ).to.deep.equal({
      settings: {
        ...defaults,
        sessionTimeoutMs: 60_000,
        numStandbyReplicas: 2,
        taskOffsetIntervalMs: 15_000,
      },
      warnings: [
        'streams.session.timeout.ms is 99999, out of bounds: 60000 is used',
        'streams.num.standby.replicas is 5, out of bounds: 2 is used',
        'streams.task.offset.interval.ms is 1, out of bounds: 15000 is used',
      ],
    });
    const dynamic = resolve({}, { ...BROKER, assignmentIntervalMs: 99_999 });
    expect(dynamic.settings.assignmentIntervalMs).to.equal(15_000);
  });

  it('warns about but keeps a session timeout that does not exceed the heartbeat interval', () => {
    const broker = { ...BROKER, heartbeatIntervalMsMax: 50_000 };
    expect(resolve({ 'streams.heartbeat.interval.ms': '45000' }, broker)).to.deep.equal({
      settings: { ...defaults, heartbeatIntervalMs: 45_000 },
      warnings: [
        'streams.session.timeout.ms is 45000, not above streams.heartbeat.interval.ms, ' +
          'which is 45000: members may time out between two heartbeats',
      ],
    });
  });

  it('uses the default assignor for one that is no longer registered', () => {
    expect(resolve({ 'streams.assignor.name': 'gone' })).to.deep.equal({
      settings: { ...defaults, assignorMissing: 'gone' },
      warnings: [
        'streams.assignor.name is "gone", which is not registered: using the default assignor',
      ],
    });
  });

  it("treats the broker's first assignor as selected if the list was set explicitly", () => {
    const broker = { ...BROKER, assignors: ['balanced'], assignorsExplicit: true };
    expect(resolve({}, broker).settings).to.deep.include({
      assignorName: 'balanced',
      assignorSelected: true,
    });
  });

  it('stays within bounds for any stored values, and never warns about valid ones', async () => {
    const texts = fc.oneof(
      fc.integer({ min: -100, max: 70_000 }).map(String),
      fc.constantFrom('', 'x', 'true', 'a,a', 'sticky', '9'.repeat(25)),
    );
    const names = fc.constantFrom(...groupConfigs.keys());
    await fc.assert(
      fc.property(fc.dictionary(names, texts), (overrides) => {
        const { settings, warnings } = resolve(overrides);
        expect(settings.sessionTimeoutMs).to.be.within(45_000, 60_000);
        expect(settings.heartbeatIntervalMs).to.be.within(5_000, 15_000);
        expect(settings.numStandbyReplicas).to.be.within(0, 2);
        expect(settings.taskOffsetIntervalMs).to.be.at.least(15_000);
        expect(['sticky', 'balanced']).to.include(settings.assignorName);
        if (violationsOf(overrides).length === 0) expect(warnings).to.deep.equal([]);
      }),
    );
  });
});
