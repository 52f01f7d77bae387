import { createHash } from 'node:crypto';
import { expect } from 'chai';
import {
  type ApplicationCase,
  hasDefaultTimeout,
} from '../../../bench/availability/random/application-case.ts';
import {
  BATCH_SIZE,
  batchOf,
  FIRST_OVERLAPPING_SEED,
  generateCase,
} from '../../../bench/availability/random/generate-case.ts';
import { GroupView } from '../../../bench/availability/random/group-view.ts';
import { judge } from '../../../bench/availability/random/judge.ts';
import type { Observation, ThreadFailure } from '../../../bench/availability/random/observation.ts';
import { EVENT_KINDS, nameOf } from '../../../bench/availability/random/overlapping/events.ts';
import { FIRST_DEFAULT_TIMEOUT_SEED } from '../../../bench/availability/random/overlapping/generate-group.ts';
import { readRemovals } from '../../../bench/availability/random/overlapping/live-removals.ts';
import { batchesOf } from '../../search/search-applications.ts';
import {
  cut,
  group,
  handover,
  lost,
  on,
  removal,
  STRICT,
  spec,
  takeover,
  verdictOf,
} from './overlapping-fixture.ts';

describe('the fault overlapping', () => {
  const batches = Array.from({ length: 20 }, (_, batch) =>
    Array.from({ length: BATCH_SIZE }, (_, index) =>
      generateCase(FIRST_OVERLAPPING_SEED + BATCH_SIZE * batch + index),
    ),
  );
  const lanesOf = ([first]: readonly ApplicationCase[]) => first?.headgateFault.lanes ?? [];

  it('leaves the earlier seeds their cases', () => {
    const seeds = [1, 35_358, 1_400_000_000, 1_750_000_000, FIRST_OVERLAPPING_SEED - 70];
    const cases = seeds.flatMap((seed) =>
      Array.from({ length: 70 }, (_, index) => generateCase(seed + index)),
    );
    expect(createHash('sha1').update(JSON.stringify(cases)).digest('hex')).to.equal(
      '512d2e305dea0f0df128eeedfd3faf146b004577',
    );
  });

  it('ends a search of earlier seeds before its first seed', () => {
    const { kind } = batchOf(FIRST_OVERLAPPING_SEED - 1).headgateFault;
    const seeds = [...batchesOf(FIRST_OVERLAPPING_SEED - 2, 10, [kind])].flat();
    expect(seeds).to.deep.equal([FIRST_OVERLAPPING_SEED - 2, FIRST_OVERLAPPING_SEED - 1]);
  });

  it('gives the groups of a batch the same events, and other batches other ones', () => {
    const faults = batches.flat().map(({ headgateFault }) => JSON.stringify(headgateFault));
    expect(new Set(faults).size).to.equal(batches.length);
  });

  it('has every kind of event within 20 batches', () => {
    const kinds = batches.flatMap((batch) => lanesOf(batch).flat().map(nameOf));
    expect([...new Set(kinds)]).to.have.members(EVENT_KINDS.map(nameOf));
  });

  it('takes brokers down in only one lane, and freezes no JVM for a session', () => {
    for (const lanes of batches.map(lanesOf)) {
      expect(lanes.filter((lane) => lane.some(({ part }) => part === 'broker'))).to.have.length(1);
      for (const { part, action, lengthMs } of lanes.flat())
        if (part === 'jvm' && action === 'freeze') expect(lengthMs).to.be.at.most(30_000);
    }
  });

  it('kills a JVM in at least a tenth of the events of every batch', () => {
    for (const events of batches.map((batch) => lanesOf(batch).flat())) {
      const kills = events.filter((event) => nameOf(event) === 'jvm kill');
      expect(kills.length).to.be.at.least(events.length / 10);
    }
  });

  it('aims a quarter of the faults, at a coordinator, the owner of a shard or a JVM', () => {
    const faults = batches
      .flatMap((batch) => lanesOf(batch).flat())
      .filter(({ part }) => part !== 'operation');
    const aimed = faults.filter(({ aim }) => aim !== undefined);
    expect(aimed.length / faults.length).to.be.closeTo(0.25, 0.05);
    for (const event of aimed)
      expect(nameOf(event)).to.match(/^(broker \w+ coordinator|headgate \w+ one|jvm .*)$/);
    expect(batches.flat().filter(({ closeMs = 0 }) => closeMs >= 1500).length).to.be.above(50);
  });

  it('lets a fault that is aimed at the owner of a shard outlast the failover', () => {
    const events = batches.flatMap((batch) => lanesOf(batch).flat());
    const aimed = events.filter(({ part, aim }) => part === 'headgate' && aim !== undefined);
    expect(Math.min(...aimed.map(({ lengthMs }) => lengthMs))).to.equal(20_000);
  });

  it('keeps three or four JVMs, also during a rollout', () => {
    for (const lanes of batches.map(lanesOf)) {
      let jvms = 3;
      for (const { action } of lanes.flat()) {
        jvms += Number(action === 'scaleOut') - Number(action === 'scaleIn');
        expect(jvms + Number(action === 'rollout')).to.be.within(3, 4);
      }
    }
  });

  it('has the same kinds of group in every batch', () => {
    for (const batch of batches) {
      const count = (accepts: (spec: ApplicationCase) => unknown) => batch.filter(accepts).length;
      expect(count(({ mode }) => mode === 'direct')).to.be.at.least(3);
      expect(count(({ hasTakeoverTimeout }) => hasTakeoverTimeout)).to.be.within(2, 3);
      expect(count(({ exactlyOnce }) => exactlyOnce)).to.be.within(2, 3);
      expect(count(({ slowMs }) => slowMs)).to.be.at.least(1);
      expect(count(({ skipsFailedWrites }) => skipsFailedWrites)).to.equal(0);
      expect(count(({ subtopologies }) => subtopologies[0]?.[0]?.history === 'large')).to.equal(5);
      const [strict, ...others] = batch.filter(({ keepsSessions }) => keepsSessions);
      expect(others).to.deep.equal([]);
      expect(strict).to.deep.include({ exactlyOnce: false, timeouts: {} });
      expect(strict).not.to.have.property('hasTakeoverTimeout');
    }
  });

  it('gives some groups the default takeover timeout, and all groups of the last seeds', () => {
    expect(batches.flat().filter(hasDefaultTimeout)).not.to.deep.equal([]);
    const last = Array.from({ length: 20 }, (_, index) =>
      generateCase(FIRST_DEFAULT_TIMEOUT_SEED + index),
    );
    expect(last.filter((each) => hasDefaultTimeout(each) && !each.keepsSessions)).to.have.length(
      20,
    );
  });
});

describe('the judge of overlapping events', () => {
  /** One record a second, first from `a`. Each entry lowers the count from its second on. */
  const outputs = (task: string, losses: Record<number, number>): Observation[] => {
    let deficit = 0;
    return Array.from({ length: 100 }, (_, offset) => {
      deficit += losses[offset] ?? 0;
      const name = task === '0_0' && offset < 10 ? 'a' : 'b';
      const count = offset + 1 - deficit;
      return { type: 'output', task, stream: '0-keyValue0', offset, count, ...on(name, offset) };
    });
  };
  /** These cases have no complete handovers, so other checks object to them too. */
  const countViolations = (
    observations: readonly Observation[],
    changes: Partial<ApplicationCase> = {},
  ) => verdictOf(observations, changes).violations.filter((text) => text.includes('The output'));

  it('excuses a count that is too low by the records of the time of a removal, once', () => {
    const [early, open] = [
      { ...removal, at: 9500 },
      { ...takeover, at: 10_000 },
    ];
    const longer: Observation = { type: 'cut', from: 'both', lengthMs: 25_000, ...on('a', 5) };
    expect(verdictOf([longer, early, open, lost, ...outputs('0_0', { 42: 32 })])).to.deep.include({
      violations: [],
      excused: { takeoverTimeout: 2, removedMemberRuns: 1 },
    });
  });

  for (const [title, observations, changes] of [
    ['by more than those records', [cut, removal, lost, ...outputs('0_0', { 42: 33 })]],
    [
      'after the owner has overwritten the late write',
      [cut, removal, lost, ...outputs('0_0', { 43: 1 })],
    ],
    [
      'after the removal of an instance that had no output',
      [
        { ...lost, at: 9500 },
        { type: 'open', task: '0_0', ...on('a', 9.6) },
        cut,
        removal,
        lost,
        ...outputs('0_0', { 42: 1 }),
      ],
    ],
    ['back from a surplus of repeated records', outputs('0_0', { 20: -25, 50: 20 })],
    ['a second time', [cut, removal, lost, ...outputs('0_0', { 35: 5, 40: 1 })]],
    ['before the removal', [cut, removal, lost, ...outputs('0_0', { 12: 1 })]],
    ['for a task of another instance', [cut, removal, lost, ...outputs('0_1', { 40: 1 })]],
    ['after a cut without a removal', [cut, lost, ...outputs('0_0', { 40: 1 })]],
    [
      'after the removal of a killed instance',
      [{ type: 'kill', ...on('a', 10) }, removal, ...outputs('0_0', { 40: 1 })],
    ],
    [
      'in the group that keeps its sessions',
      [cut, removal, lost, ...outputs('0_0', { 40: 1 })],
      { keepsSessions: true },
    ],
    [
      'under exactly-once',
      [cut, removal, lost, ...outputs('0_0', { 40: 1 })],
      { exactlyOnce: true },
    ],
  ] as const) {
    it(`rejects a count that falls ${title}`, () => {
      const violations = countViolations(observations, changes);
      expect(violations).to.have.length(1);
      expect(violations[0]).to.contain('The output "0-keyValue0"');
    });
  }

  it('lets a removed instance continue beside the next owner, which has a surplus', () => {
    const beside = outputs('0_0', { 10: -5 }).flatMap((output) =>
      output.type === 'output' && output.name === 'b'
        ? [output, { ...output, name: 'a', count: output.offset + 1 }]
        : [output],
    );
    expect(countViolations(beside)).to.deep.equal([]);
  });

  it('excuses the end of a live session only after a freeze or a cut, and not in the strict group', () => {
    const expiry = (seconds: number): Observation => ({
      ...removal,
      exception: 'sessionTimeout',
      at: seconds * 1000,
    });
    expect(verdictOf([cut, expiry(55)])).to.deep.include({
      violations: [],
      excused: { sessionTimeout: 1 },
    });
    for (const verdict of [
      verdictOf([cut, expiry(61)]),
      verdictOf([cut, expiry(55)], { keepsSessions: true }),
    ])
      expect(verdict.violations.join()).to.contain('a was removed at its sessionTimeout');
    expect(verdictOf([{ type: 'kill', ...on('a', 10) }, expiry(55)]).violations).to.deep.equal([]);
  });

  it('rejects a second owner of a task, unless the first has been removed', () => {
    const second: Observation = { type: 'open', task: '0_0', ...on('b', 15) };
    expect(verdictOf([cut, second]).violations.join()).to.contain('a-1 and b-1 run task 0_0');
    expect(verdictOf([cut, removal, second])).to.deep.include({
      violations: [],
      excused: { takeoverTimeout: 1, removedMemberRuns: 1 },
    });
  });

  it('accepts a cut as the cause of a silence, but only while it lasts', () => {
    const silence = (seconds: number): Observation => ({
      type: 'silentRemoval',
      memberIds: ['m-a'],
      ...on('a', seconds),
    });
    expect(verdictOf([cut, silence(14)]).violations).to.deep.equal([]);
    expect(verdictOf([cut, silence(35)]).violations.join()).to.contain('for a silence');
  });

  it('accepts the exit of a JVM as the cause of a silence, because its close may have timed out', () => {
    const silence: Observation = { type: 'silentRemoval', memberIds: ['m-a'], ...on('a', 14) };
    const exit: Observation = { type: 'stopped', ...on('a', 10) };
    expect(verdictOf([exit, silence]).violations).to.deep.equal([]);
    const headgateFault = { kind: 'none', lengthsMs: [] } as const;
    expect(verdictOf([exit, silence], { headgateFault }).violations).to.have.length(1);
  });

  it('rejects a safe drain with an open task, unless the instance was removed and has not rejoined', () => {
    const drained: Observation = { type: 'drained', ...on('a', 20) };
    const rejoined: Observation = { type: 'membership', state: 'JOINING', ...on('a', 18) };
    expect(verdictOf([drained]).violations.join()).to.contain('The drain ended while a ran 0_0');
    expect(verdictOf([cut, removal, rejoined, drained]).violations).to.have.length(1);
    expect(verdictOf([cut, removal, drained])).to.deep.include({
      violations: [],
      excused: { takeoverTimeout: 1, removedMemberRuns: 1 },
    });
  });

  it("excuses a removed member's documented death only through the gateway, and only soon after", () => {
    const message = 'Consumer is not subscribed to any topics';
    const death = (seconds: number): ThreadFailure => ({
      type: 'exception',
      message,
      ...on('a', seconds),
    });
    const inGateway = group.map((event) => ({ ...event, isDirect: false }));
    const silence: Observation = { type: 'silentRemoval', memberIds: ['m-a'], ...on('a', 14) };
    expect(judge(spec, [...inGateway, cut, removal, silence, death(31)]).violations).to.deep.equal(
      [],
    );
    expect(judge(spec, [...inGateway, cut, removal, silence, death(80)]).violations).to.have.length(
      1,
    );
    expect(verdictOf([cut, removal, death(31)]).violations).to.have.length(1);
    const withoutRemoval: Observation[] = [
      { type: 'headgateFails', at: 30_000 },
      { ...death(31), message: 'Failed to initialize offsets: UnknownMemberIdException' },
    ];
    expect(judge(spec, [...inGateway, ...withoutRemoval]).violations).to.have.length(1);
  });

  it('lets a group settle only when it has its standbys', () => {
    const view = new GroupView(spec);
    const standby = (name: string, task: string): Observation => ({
      type: 'assignment',
      active: [],
      replicas: [task],
      isReady: true,
      ...on(name, 1),
    });
    for (const event of [...group, standby('b', '0_0')]) view.apply(event);
    expect(view.unsettledReason).to.equal('task 0_1 has no standby');
    view.apply(standby('a', '0_1'));
    expect(view.unsettledReason).to.equal(undefined);
  });

  for (const [title, before, changes, isExcused] of [
    ['an at-least-once instance with a task', [], {}, false],
    ['such an instance if the timeout was set', [], { hasShortHeartbeats: true }, true],
    ['an exactly-once instance with a task', [], { exactlyOnce: true }, true],
    ['an instance without a task, in a group that must keep its sessions', handover, STRICT, true],
  ] as const) {
    it(`${isExcused ? 'excuses' : 'rejects'} the disconnect timeout for ${title}`, () => {
      const disconnected = { ...removal, exception: 'disconnectTimeout', at: 20_000 } as const;
      const { violations, excused } = verdictOf([...before, cut, disconnected], changes);
      expect({
        isViolation: violations.some((text) => text.includes('at its disconnectTimeout')),
        isExcused: excused.disconnectTimeout !== undefined,
      }).to.deep.equal({ isViolation: !isExcused, isExcused });
    });
  }

  it('reads only the removals for a timeout from the journal', () => {
    const member = {
      memberId: 'm-a',
      name: 'a',
      instanceId: null,
      clientId: 'a-StreamThread-1-consumer',
      clientHost: '/127.0.0.1',
      processId: 'p',
    };
    const events = (['left', 'disconnected'] as const).map(
      (reason) => ({ type: 'memberRemoved', member, reason, text: '' }) as const,
    );
    expect(readRemovals([{ atMs: 5, events }])).to.deep.equal([
      { type: 'removal', at: 5, name: 'a', memberId: 'm-a', exception: 'disconnectTimeout' },
    ]);
  });
});
