import { join } from 'node:path';
import { expect } from 'chai';
import {
  type ApplicationCase,
  BROKER_VERSIONS,
  CLIENT_VERSIONS,
  DEFERRED_KINDS,
  FAULT_KINDS,
  isDeferred,
  OUTAGES,
  STORE_HISTORIES,
} from '../../../bench/availability/random/application-case.ts';
import {
  batchOf,
  CYCLE_SIZE,
  FIRST_OPTIONAL_STANDBY_SEED,
  FIRST_TAKEOVER_SEED,
  generateCase,
} from '../../../bench/availability/random/generate-case.ts';
import { GroupView } from '../../../bench/availability/random/group-view.ts';
import { judge } from '../../../bench/availability/random/judge.ts';
import type { Close, Observation } from '../../../bench/availability/random/observation.ts';
import { readSilentRemovals } from '../../../bench/availability/random/silent-removals.ts';
import { readCase } from '../../../bench/availability/random/stored-case.ts';
import { batchesOf } from '../../search/search-applications.ts';
import { projectRoot } from '../../support/oracle.ts';

describe('generated applications', () => {
  const seeds = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
  const cases = seeds(80).map(generateCase);
  const manyCases = seeds(2000).map(generateCase);

  it('require no standby from a later seed on, with and without standbys and large state', () => {
    const later = seeds(700).map((index) => generateCase(FIRST_OPTIONAL_STANDBY_SEED + index - 1));
    expect(generateCase(FIRST_OPTIONAL_STANDBY_SEED - 1)).not.to.have.property('isStandbyOptional');
    expect(later.every((spec) => spec.isStandbyOptional && spec.hasTakeoverTimeout)).to.equal(true);
    const kinds = later
      .filter(({ checks }) => checks === 'placement')
      .map(({ standbys, subtopologies }) => `${standbys} ${subtopologies[0]?.[0]?.history}`);
    expect([...new Set(kinds)]).to.have.members(['0 small', '0 large', '1 small', '1 large']);
  });

  it('are equal for equal seeds', () => {
    expect(generateCase(1)).to.deep.equal(cases[0]);
  });

  it('have every kind of store and operation within 80 seeds', () => {
    const stores = cases.flatMap(({ subtopologies }) => subtopologies.flat());
    const operations = cases.flatMap(({ rounds }) => rounds.flat());
    expect(new Set(stores.map(({ kind }) => kind))).to.have.keys(
      ...Object.keys(STORE_HISTORIES),
      ...DEFERRED_KINDS,
    );
    expect(new Set(stores.map(({ history }) => history))).to.have.keys('small', 'large', 'expired');
    expect(new Set(operations.map(({ kind }) => kind)).size).to.equal(11);
  });

  it('have each deferred operator with either guarantee, store type and cache within 400 seeds', () => {
    const combinations = manyCases
      .slice(0, 400)
      .flatMap(({ subtopologies, exactlyOnce, hasCache }) =>
        subtopologies
          .flat()
          .filter(({ kind }) => isDeferred(kind))
          .map(({ kind, inMemory }) => `${kind} ${exactlyOnce} ${inMemory} ${hasCache}`),
      );
    expect(new Set(combinations).size).to.equal(DEFERRED_KINDS.length * 8);
  });

  it('have a kill inside a transaction, with and without a restart, within 200 seeds', () => {
    const operations = manyCases
      .slice(0, 200)
      .flatMap(({ killsInTransaction, rounds }) => (killsInTransaction ? rounds.flat() : []));
    expect(operations.map(({ kind }) => kind)).to.include.members(['kill', 'killAndRestart']);
  });

  it('have every fault on both brokers, and every client, within two cycles', () => {
    const pairs = seeds(2 * CYCLE_SIZE)
      .map(batchOf)
      .map(({ broker, headgateFault }) => `${broker} ${headgateFault.kind}`);
    expect(new Set(pairs)).to.have.keys(
      BROKER_VERSIONS.flatMap((broker) => FAULT_KINDS.map((kind) => `${broker} ${kind}`)),
    );
    expect(new Set(cases.map(({ clientVersion }) => clientVersion))).to.have.keys(
      ...CLIENT_VERSIONS,
    );
  });

  it('have faults that last from 0.1 to 70 s', () => {
    const lengthsMs = manyCases.flatMap(({ headgateFault }) => headgateFault.lengthsMs);
    expect(Math.min(...lengthsMs)).to.be.within(100, 500);
    expect(Math.max(...lengthsMs)).to.be.within(65_000, 70_000);
  });

  it('have only valid timeouts', () => {
    for (const { id, exactlyOnce, timeouts } of manyCases) {
      const transactionMs = timeouts['producer.transaction.timeout.ms'] ?? 10_000;
      if (exactlyOnce) expect(timeouts['commit.interval.ms'] ?? 100, id).to.be.below(transactionMs);
      const lingerMs = 100;
      expect(timeouts['producer.delivery.timeout.ms'] ?? 120_000, id).to.be.at.least(
        (timeouts['request.timeout.ms'] ?? 30_000) + lingerMs,
      );
    }
  });

  it('give an older client no drains and no static members', () => {
    for (const { id, clientVersion, checks, isStatic, rounds } of manyCases) {
      if (clientVersion === '4.4.0') continue;
      const drains = rounds.flat().filter(({ kind }) => kind.startsWith('drain'));
      expect({ checks, isStatic, drains }, id).to.deep.equal({
        checks: 'survival',
        isStatic: false,
        drains: [],
      });
    }
  });

  it('have a takeover timeout from one seed on, with static members in half of the cases', () => {
    const later = seeds(20).map((index) => generateCase(FIRST_TAKEOVER_SEED + index - 1));
    expect(manyCases.filter(({ hasTakeoverTimeout }) => hasTakeoverTimeout)).to.deep.equal([]);
    expect(later.filter((spec) => spec.hasTakeoverTimeout && spec.standbys > 0)).to.have.length(20);
    expect(later.filter(({ isStatic }) => isStatic)).to.have.length(10);
    const lengthsMs = later.flatMap(({ rounds }) =>
      rounds.flat().flatMap(({ lengthMs }) => lengthMs ?? []),
    );
    expect(Math.min(...lengthsMs)).to.be.below(2000);
    expect(Math.max(...lengthsMs)).to.be.above(4000);
  });

  it('run in batches that have each seed once, one broker and one fault of Headgate', () => {
    const batches = [...batchesOf(1, 52, FAULT_KINDS)];
    expect(batches.flat()).to.deep.equal(seeds(52));
    for (const batch of batches)
      for (const seed of batch) expect(batchOf(seed)).to.deep.equal(batchOf(batch[0]));
  });

  it('can be limited to some faults', () => {
    const selected = [...batchesOf(7, 62, OUTAGES)].flat().map(generateCase);
    expect(selected).to.have.length(62);
    expect(new Set(selected.map(({ headgateFault }) => headgateFault.kind))).to.have.keys(
      ...OUTAGES,
    );
  });
});

describe('the judge, given observations of the release ac4f76cc', () => {
  const FAULTS = [
    ['dead-receiver', 'a drain that hands a task to a dead instance', /for a dead receiver/],
    [
      'in-memory-threads',
      'in-memory state that is lost between two threads',
      /revoked from (\S+)-StreamThread-\d, and \1-StreamThread-\d restored/,
    ],
    ['emptied-changelog', 'a drain that an emptied changelog blocks', /drain of \S+ never ended/],
  ] as const;
  for (const [name, title, pattern] of FAULTS) {
    it(`finds ${title}`, () => {
      const file = join(projectRoot, `test/bench/availability/ac4f76cc/${name}.json.gz`);
      const { spec, observations } = readCase(file);
      expect(judge(spec, observations).violations.join('\n')).to.match(pattern);
    });
  }
});

describe('the judge of applications', () => {
  const spec: ApplicationCase = {
    ...generateCase(1),
    subtopologies: [[{ kind: 'keyValue', history: 'large', inMemory: false }]],
    exactlyOnce: true,
  };
  const task = '0_0';
  const on = (name: string, seconds: number) => ({ name, thread: `${name}-1`, at: seconds * 1000 });
  const open = (name: string, seconds: number): Observation => ({
    type: 'open',
    task,
    ...on(name, seconds),
  });
  const close = (
    name: string,
    seconds: number,
    cause: Close['cause'] = 'revoked',
  ): Observation => ({ type: 'close', task, cause, ...on(name, seconds) });
  const assign = (name: string, seconds: number, isReady = true): Observation => ({
    type: 'assignment',
    active: [task],
    replicas: [],
    isReady,
    ...on(name, seconds),
  });
  const act = (
    type: 'start' | 'stop' | 'stopped' | 'kill' | 'drain' | 'drained' | 'removeThread',
    name: string,
    seconds: number,
  ): Observation => ({ type, isDirect: false, ...on(name, seconds) });
  const replica = (name: string, seconds: number, replicas = [task]): Observation => ({
    type: 'assignment',
    active: [],
    replicas,
    isReady: true,
    ...on(name, seconds),
  });
  const restore = (
    name: string,
    seconds: number,
    records: number,
    store = 'keyValue0',
  ): Observation => ({
    type: 'restoreBatch',
    task: `0-${store}_0`,
    offset: records,
    records,
    ...on(name, seconds),
  });
  const output = (
    seconds: number,
    offset: number,
    count = offset + 1,
    stream = '0-keyValue0',
  ): Observation => ({ type: 'output', task, stream, offset, count, ...on('a', seconds) });
  const outage: Observation[] = [
    { type: 'headgateFails', at: 5000 },
    { type: 'headgateRecovered', at: 25_000 },
  ];
  const verdictOf = (events: readonly Observation[], exactlyOnce = true) =>
    judge({ ...spec, exactlyOnce }, [open('a', 0), ...events]);

  const violations: readonly (readonly [string, RegExp, readonly Observation[]])[] = [
    [
      'a fenced member, even during an outage',
      /Promise 1: a-1 was fenced/,
      [...outage, { type: 'fenced', message: '', ...on('a', 10) }],
    ],
    ['a dead member that stays', /beyond its session/, [act('kill', 'a', 1), assign('b', 90)]],
    ['two owners', /Promise 2/, [open('b', 1)]],
    ['a status that stops a task', /Promise 3: a status/, [assign('a', 1, false)]],
    [
      'a task that returns to its thread',
      /did not move/,
      [close('a', 1), assign('a', 2), open('a', 2)],
    ],
    ['a lost task', /was lost/, [close('a', 1, 'lost')]],
    ['a long pause', /paused for 40000 ms/, [output(1, 0, 1, 'input'), output(41, 1, 2, 'input')]],
    [
      'a dead receiver',
      /for a dead receiver/,
      [act('kill', 'b', 1), act('drain', 'a', 3), close('a', 4), assign('c', 40), open('c', 41)],
    ],
    [
      'a restoration after a move',
      /b-1 restored 15000/,
      [close('a', 1), assign('b', 2), restore('b', 3, 15_000), open('b', 4)],
    ],
    [
      'a restoration during which another instance dies',
      /b-1 restored 15000/,
      [close('a', 1), assign('b', 2), act('kill', 'c', 3), restore('b', 4, 15_000), open('b', 5)],
    ],
    ...(['kill', 'removeThread'] as const).map(
      (type) =>
        [
          `a restoration 3 s after an instance without a replica has had a ${type}`,
          /b-1 restored 1000000/,
          [
            replica('b', 1),
            act(type, 'c', 7),
            close('a', 10),
            assign('b', 11),
            restore('b', 12, 1_000_000),
            open('b', 13),
          ],
        ] as const,
    ),
    [
      'a restoration after an instance that once had a replica is killed',
      /b-1 restored 15000/,
      [
        replica('c', 1),
        replica('c', 2, []),
        act('kill', 'c', 9),
        close('a', 10),
        assign('b', 11),
        restore('b', 12, 15_000),
        open('b', 13),
      ],
    ],
    [
      'a dead receiver, although a third instance stops during the wait',
      /for a dead receiver, and had no owner for 26 s/,
      [
        replica('b', 0),
        act('kill', 'b', 1),
        close('a', 21),
        act('stop', 'c', 25),
        act('stopped', 'c', 26),
        assign('d', 47),
        open('d', 48),
      ],
    ],
    [
      'a dead receiver, although a gateway fails during the wait',
      /for a dead receiver, and had no owner for 26 s/,
      [
        replica('b', 0),
        act('kill', 'b', 1),
        close('a', 21),
        { type: 'headgateFails', at: 25_000 },
        { type: 'headgateRecovered', at: 40_000 },
        assign('d', 47),
        open('d', 48),
      ],
    ],
    [
      'a task without an owner, although no instance has died',
      /had no owner for 60 s/,
      [close('a', 1), assign('b', 61), open('b', 62)],
    ],
    [
      'a task that is never assigned again',
      /had no owner for 60 s/,
      [close('a', 1), act('start', 'c', 61)],
    ],
    [
      'a task that has no owner long after its receiver has left',
      /had no owner for 30 s/,
      [replica('b', 0), close('a', 1), act('stopped', 'b', 2), assign('c', 31), open('c', 32)],
    ],
    [
      'a task that has no owner long after a gateway has recovered',
      /had no owner for 36 s/,
      [...outage, close('a', 4), assign('b', 40), open('b', 41)],
    ],
    [
      'a receiver that does not open its task',
      /not open for 20 s after its assignment/,
      [close('a', 1), assign('b', 2), open('b', 22)],
    ],
    [
      'a pause of a heartbeat interval',
      /paused for 6000 ms/,
      [output(1, 0, 1, 'input'), output(7, 1, 2, 'input')],
    ],
    [
      'a pause before a revocation',
      /paused for 8000 ms on a/,
      [
        output(1, 0, 1, 'input'),
        close('a', 9),
        assign('b', 10),
        open('b', 10),
        output(11, 1, 2, 'input'),
      ],
    ],
    [
      'a pause after a move',
      /paused for 8000 ms/,
      [
        output(1, 0, 1, 'input'),
        close('a', 2),
        assign('b', 3),
        open('b', 3),
        output(11, 1, 2, 'input'),
      ],
    ],
    [
      'a pause that outlasts the failure of a gateway',
      /paused for 56000 ms/,
      [...outage, output(4, 0, 1, 'input'), output(60, 1, 2, 'input')],
    ],
    ['a drain that ends early', /The drain ended/, [act('drained', 'a', 1)]],
    ['a missing record', /offset 2 and count 3/, [output(1, 0), output(2, 2)]],
    ['lost state', /offset 1 and count 1/, [output(1, 0), output(2, 1, 1)]],
    ['a repeated record', /where offset 1 was due/, [output(1, 0), output(2, 0)]],
  ];
  for (const [title, pattern, events] of violations) {
    it(`reports ${title}`, () => {
      const verdict = verdictOf(events);
      expect(verdict.violations).to.have.length(1);
      expect(verdict.violations[0]).to.match(pattern);
    });
  }

  it('accepts a move to a caught-up replica', () => {
    const events = [close('a', 1), assign('b', 2), restore('b', 3, 10), open('b', 4)];
    expect(verdictOf(events)).to.deep.equal({ violations: [], excused: {}, moves: 1 });
  });

  it('accepts a repeated record with at-least-once processing', () => {
    expect(verdictOf([output(1, 0), output(2, 0, 2)], false).violations).to.deep.equal([]);
  });

  it('counts an unknown member only if its thread is shutting down', () => {
    const unknown = { type: 'fenced', message: 'member m is unknown', ...on('a', 3) } as const;
    const stop = [act('stop', 'a', 1), close('a', 2, 'shutdown')];
    expect(verdictOf([...stop, unknown]).excused).to.deep.equal({
      repeatedLeave: 1,
    });
    expect(verdictOf([...stop, act('start', 'a', 2), unknown]).violations).to.have.length(1);
  });

  it('counts a receiver that dies after the move was planned', () => {
    const events = [
      replica('b', 0),
      act('drain', 'a', 1),
      act('kill', 'b', 3),
      close('a', 4),
      assign('c', 40),
    ];
    expect(verdictOf(events)).to.deep.equal({
      violations: [],
      excused: { receiverFailed: 1 },
      moves: 1,
    });
  });

  it('takes any instance for the receiver only if the task moves without a replica', () => {
    const waitWith = (history: 'small' | 'large') =>
      judge({ ...spec, subtopologies: [[{ kind: 'keyValue', history, inMemory: false }]] }, [
        ...[open('a', 0), act('kill', 'b', 3), close('a', 4), assign('c', 40), open('c', 41)],
      ]);
    expect(waitWith('small').excused).to.deep.equal({ receiverFailed: 1 });
    expect(waitWith('large').violations.join()).to.include('had no owner for 36 s');
  });

  it('counts a task that returns only if another member leaves during its handover', () => {
    const stopsAt = (seconds: number) =>
      verdictOf([act('stopped', 'c', seconds), close('a', 10), assign('a', 12), open('a', 12)]);
    expect(stopsAt(11).excused).to.deep.equal({ membershipChangeDuringHandover: 1 });
    expect(stopsAt(7).violations.join()).to.include('did not move');
  });

  it('counts a pause that begins and ends with the failure of a gateway', () => {
    const events = [...outage, output(4, 0, 1, 'input'), output(26, 1, 2, 'input')];
    expect(verdictOf(events)).to.deep.equal({
      violations: [],
      excused: { gatewayFailure: 1 },
      moves: 0,
    });
  });

  it('counts a receiver whose shutdown began early and ended after the revocation', () => {
    const move = [close('a', 10), assign('c', 13), restore('c', 14, 21_000), open('c', 20)];
    const shutdown = (endS: number) => [
      replica('b', 0),
      act('stop', 'b', 1),
      act('stopped', 'b', endS),
    ];
    const byTime = (events: Observation[]) => events.sort((a, b) => a.at - b.at);
    expect(verdictOf(byTime([...shutdown(11), ...move])).violations).to.deep.equal([]);
    expect(verdictOf(byTime([...shutdown(2), ...move])).violations).to.have.length(1);
  });

  it('counts a restoration only if the client has wiped the task for an emptied store', () => {
    const stores = (['large', 'expired'] as const).map(
      (history) => ({ kind: 'window', history, inMemory: false }) as const,
    );
    const wipe = (store: string) =>
      judge({ ...spec, subtopologies: [stores] }, [
        ...[open('a', 0), close('a', 1), assign('b', 2), restore('b', 4, 15_000), open('b', 5)],
        { type: 'wiped', task, store, ...on('b', 3) },
      ]);
    expect(wipe('0-window1')).to.deep.equal({
      violations: [],
      excused: { emptyChangelogWipe: 1 },
      moves: 1,
    });
    expect(wipe('0-window0').violations).to.have.length(1);
  });

  it('counts a wipe for a small store only if it has segments and has never been written', () => {
    const violationsAfter = (kind: 'window' | 'keyValue', ...outputs: Observation[]) =>
      judge({ ...spec, subtopologies: [[{ kind, history: 'small', inMemory: false }]] }, [
        ...[open('a', 0), close('a', 2), assign('b', 3), restore('b', 5, 15_000), open('b', 6)],
        { type: 'wiped', task, store: `0-${kind}0`, ...on('b', 4) },
        ...outputs,
      ]).violations;
    const write = { ...output(1, 0), stream: '0-window0' };
    expect(violationsAfter('window')).to.deep.equal([]);
    expect(violationsAfter('window', write)).to.have.length(1);
    expect(violationsAfter('keyValue')).to.have.length(1);
  });

  it('counts a restoration that exceeds the lag only by what was written during the handover', () => {
    const move = (restored: number) =>
      verdictOf([
        ...[output(1, 0), output(19, 1)],
        ...[close('a', 20), assign('b', 21), restore('b', 22, restored), open('b', 23)],
      ]);
    expect(move(10_001).excused).to.deep.equal({
      grownStore: 1,
    });
    expect(move(10_002).violations).to.have.length(1);
  });

  it('counts the restoration of a source table only around its first commit', () => {
    const move = (kind: 'sourceTable' | 'keyValue', seconds: number) =>
      judge({ ...spec, subtopologies: [[{ kind, history: 'large', inMemory: false }]] }, [
        ...[open('a', 0), close('a', seconds), assign('b', seconds + 1)],
        ...[restore('b', seconds + 1, 15_000, `${kind}0`), open('b', seconds + 2)],
      ]);
    expect(move('sourceTable', 39).excused).to.deep.equal({
      uncommittedTableInput: 1,
    });
    for (const { violations } of [move('sourceTable', 40), move('keyValue', 39)])
      expect(violations.join()).to.include('restored 15000 records');
  });

  it('reports the restoration of another store beside a source table', () => {
    const stores = (['keyValue', 'sourceTable'] as const).map(
      (kind) => ({ kind, history: 'large', inMemory: false }) as const,
    );
    const { violations } = judge({ ...spec, subtopologies: [stores] }, [
      ...[open('a', 0), close('a', 30), assign('b', 31), restore('b', 32, 15_000)],
      ...[restore('b', 33, 15_000, 'sourceTable1'), open('b', 34)],
    ]);
    expect(violations.join()).to.include('restored 30000 records');
  });

  it('counts the move of a task that was still being restored when it was revoked', () => {
    const move = (restored: number, seconds: number) =>
      judge(spec, [
        ...[restore('a', 10, restored), open('a', 10), close('a', seconds)],
        ...[assign('b', seconds + 1), restore('b', seconds + 1, 15_000), open('b', seconds + 2)],
      ]);
    expect(move(15_000, 11).excused).to.deep.equal({
      unreportedRestorationEnd: 1,
    });
    for (const { violations } of [move(15_000, 12), move(100, 11)])
      expect(violations.join()).to.include('restored 15000 records');
  });

  it('dates a revocation by its arrival, although a busy thread applies it later', () => {
    const arrivesAt = (seconds: number, tasks = [task]) =>
      judge(spec, [
        { type: 'revocation', tasks, ...on('a', seconds) },
        ...[restore('a', 10, 15_000), open('a', 10), close('a', 20)],
        ...[assign('b', 21), restore('b', 21, 15_000), open('b', 22)],
      ]);
    expect(arrivesAt(9).excused).to.deep.equal({
      unreportedRestorationEnd: 1,
    });
    for (const { violations } of [arrivesAt(12), arrivesAt(9, ['0_1'])])
      expect(violations.join()).to.include('restored 15000 records');
  });

  it('counts a task that returns only if a gateway fails before it is assigned again', () => {
    const returnsAt = (seconds: number) =>
      verdictOf([...outage, close('a', 3), assign('a', seconds), open('a', seconds + 1)]);
    expect(returnsAt(16)).to.deep.equal({
      violations: [],
      excused: { gatewayFailure: 1, failoverDuringHandover: 1 },
      moves: 1,
    });
    expect(returnsAt(4).violations.join()).to.include('did not move');
  });

  it('counts no pause between a failover and the return of the failed instance', () => {
    const comeback: Observation[] = [
      { type: 'headgateReturns', at: 70_000 },
      { type: 'headgateRecovered', at: 75_000 },
    ];
    const violationsAt = (seconds: number) =>
      verdictOf([
        ...outage,
        ...comeback,
        close('a', seconds),
        assign('a', seconds + 1),
        open('a', seconds + 1),
      ]).violations;
    expect(violationsAt(50).join()).to.include('did not move');
    expect(violationsAt(71)).to.deep.equal([]);
  });

  describe('in a survival case', () => {
    const survival: ApplicationCase = {
      ...spec,
      checks: 'survival',
      timeouts: {},
      clientVersion: '4.2.2',
      partitions: 1,
      threads: 1,
    };
    const member = (name: string, seconds: number, state: string): Observation => ({
      type: 'membership',
      state,
      ...on(name, seconds),
    });

    it('ignores fenced members, lost tasks and pauses', () => {
      const fenced = { type: 'fenced', message: '', ...on('a', 10) } as const;
      const events = [
        open('a', 0),
        fenced,
        output(1, 0, 1, 'input'),
        output(41, 1, 2, 'input'),
        close('a', 50, 'lost'),
      ];
      expect(judge(survival, events)).to.deep.equal({ violations: [], excused: {}, moves: 0 });
    });

    it('accepts a late record only with at-least-once processing, and never a missing one', () => {
      const violationsOf = (exactlyOnce: boolean, ...offsets: number[]) =>
        judge(
          { ...survival, exactlyOnce },
          offsets.map((offset, index) => output(index, offset)),
        ).violations;
      expect(violationsOf(false, 0, 2, 1, 2)).to.deep.equal([]);
      expect(violationsOf(true, 0, 2, 1)).to.have.length(1);
      expect(violationsOf(false, 0, 2, 3)).to.have.length(1);
    });

    it('waits until every thread is a stable member and every task has one owner', () => {
      const view = new GroupView(survival);
      const reasonAfter = (...events: Observation[]) => {
        for (const event of events) view.apply(event);
        return view.unsettledReason;
      };
      expect(
        reasonAfter(
          act('start', 'a', 0),
          act('start', 'b', 0),
          member('a', 1, 'STABLE'),
          member('b', 1, 'JOINING'),
        ),
      ).to.equal('0 of the 1 threads of b are stable members');
      expect(reasonAfter(member('b', 2, 'STABLE'))).to.equal('task 0_0 runs on 0 threads');
      expect(reasonAfter(open('a', 3), open('b', 4))).to.equal('task 0_0 runs on 2 threads');
      expect(reasonAfter(close('a', 5, 'lost'))).to.equal(undefined);
    });

    const ABORT =
      'KafkaException: Unhandled error in EndTxnResponse: The server experienced an unexpected error';
    const EXPIRED = 'InvalidTxnStateException: The producer attempted a transactional operation';
    const OFFSETS = 'Failed to initialize offsets Caused by: UnknownMemberIdException';
    const UNSUBSCRIBED = 'IllegalStateException: Consumer is not subscribed to any topics';
    const MISSING = 'NullPointerException: Task was unexpectedly missing for partition';
    const isExcused = (
      message: string,
      {
        isDirect = false,
        seconds = 30,
        state = 'FENCED',
        changes = {} as Partial<ApplicationCase>,
      } = {},
    ) => {
      const { violations, excused } = judge({ ...survival, ...changes }, [
        { type: 'start', isDirect, ...on('a', 0) },
        ...outage,
        member('a', seconds - 1, state),
        { type: 'exception', message, ...on('a', seconds) },
      ]);
      expect(violations.length + Object.keys(excused).length).to.equal(1);
      return violations.length === 0;
    };
    const excusedDeaths = (options?: Parameters<typeof isExcused>[1]) =>
      [ABORT, EXPIRED, OFFSETS, UNSUBSCRIBED, MISSING, 'TimeoutException'].filter((message) =>
        isExcused(message, options),
      );

    it("counts only the documented deaths of Kafka's client", () => {
      expect(excusedDeaths()).to.deep.equal([OFFSETS, UNSUBSCRIBED, MISSING]);
    });

    it('counts none of them in direct mode', () => {
      expect(excusedDeaths({ isDirect: true })).to.deep.equal([]);
    });

    it('counts missing topics only for a thread that started beside a standalone coordinator', () => {
      const message = 'MissingSourceTopicException: Missing source topics';
      const changes = { headgateFault: { kind: 'standalone', lengthsMs: [] } } as const;
      const died = (joinedAtS: number, spec: ApplicationCase) =>
        judge(spec, [
          { type: 'start', isDirect: true, ...on('a', 0) },
          ...[
            { type: 'headgateFails', at: on('a', 5).at } as const,
            member('a', joinedAtS, 'JOINING'),
          ].sort((a, b) => a.at - b.at),
          { type: 'exception', message, ...on('a', 20) },
        ]).violations.length;
      const standalone = { ...survival, ...changes };
      expect([died(9, standalone), died(1, standalone), died(9, survival)]).to.deep.equal([
        0, 1, 1,
      ]);
    });

    it('counts missing metadata only through the gateway, after an outage of max.block.ms', () => {
      const message = 'TimeoutException: Topic output not present in metadata after 60000 ms.';
      const violationsOf = (isDirect: boolean, seconds: number) =>
        judge(survival, [
          { type: 'start', isDirect, ...on('a', 0) },
          { type: 'headgateFails', at: on('a', 5).at },
          { type: 'exception', message, ...on('a', seconds) },
        ]).violations.length;
      expect([
        violationsOf(false, 65),
        violationsOf(false, 64),
        violationsOf(true, 65),
      ]).to.deep.equal([0, 1, 1]);
    });

    it('counts no death without its cause', () => {
      expect(excusedDeaths({ seconds: 4 })).to.deep.equal([]);
      expect(excusedDeaths({ seconds: 71 })).to.deep.equal([]);
      expect(excusedDeaths({ changes: { checks: 'placement' } })).to.deep.equal([]);
      expect(excusedDeaths({ state: 'STABLE' })).to.deep.equal([OFFSETS]);
      expect(
        excusedDeaths({ changes: { exactlyOnce: false, clientVersion: '4.3.2' } }),
      ).to.deep.equal([OFFSETS, UNSUBSCRIBED]);
    });
  });

  describe('with a takeover timeout', () => {
    const freeze = (name: string, seconds: number, lengthS: number): Observation => ({
      ...{ type: 'freeze', name },
      ...{ at: seconds * 1000, lengthMs: lengthS * 1000 },
    });
    const removal = (name: string, seconds: number): Observation => ({
      ...{ type: 'silentRemoval', name },
      ...{ at: seconds * 1000, memberIds: ['1', '2'] },
    });
    const fenced = (seconds: number): Observation => ({
      type: 'fenced',
      message: '',
      ...on('a', seconds),
    });
    const joins = (memberId: string, seconds: number): Observation => ({
      type: 'membership',
      state: 'JOINING',
      memberId,
      ...on('a', seconds),
    });
    const takeover = [freeze('a', 1, 10), removal('a', 5), assign('b', 5), open('b', 6)];
    const textOf = (events: readonly Observation[], exactlyOnce = true) =>
      verdictOf(events, exactlyOnce).violations.join('\n');

    for (const [title, events] of [
      ['nothing', []],
      ['a failure of Headgate', outage],
      ['the freeze of another instance', [freeze('b', 16, 10)]],
      ['a short freeze', [freeze('a', 17.5, 1.9)]],
      ['a freeze that has just begun', [freeze('a', 19, 10)]],
      ['a freeze that has ended', [freeze('a', 5, 10)]],
      ['the kill of an earlier run', [act('kill', 'a', 5), act('start', 'a', 8), joins('1', 9)]],
    ] as const) {
      it(`finds a removal that follows ${title}, also in a survival case`, () => {
        const { violations } = judge({ ...spec, checks: 'survival' }, [
          ...events,
          removal('a', 20),
        ]);
        expect(violations.join()).to.include(
          'a was removed for a silence that no kill, freeze or cut explains',
        );
      });
    }

    it('counts the removal of a killed instance that has restarted meanwhile', () => {
      const restart = [act('kill', 'a', 1), act('start', 'a', 4), joins('3', 5)];
      const events = [joins('1', 0), ...restart, removal('a', 10), assign('b', 10)];
      expect(verdictOf(events)).to.deep.equal({
        violations: [],
        excused: { takeoverTimeout: 1 },
        moves: 0,
      });
    });

    it('counts the removal of a frozen instance and its consequences', () => {
      expect(verdictOf([...takeover, fenced(11), close('a', 12, 'lost')])).to.deep.equal({
        violations: [],
        excused: { takeoverTimeout: 3, removedMemberRuns: 1 },
        moves: 0,
      });
    });

    it('excuses nothing without the removal, or after the instance has rejoined', () => {
      expect(textOf([freeze('a', 1, 10), fenced(11)])).to.include('was fenced');
      expect(textOf([...takeover, fenced(30)])).to.include('was fenced');
      expect(
        textOf([...takeover, close('a', 11, 'lost'), joins('1', 12), open('a', 13)]),
      ).to.include('Promise 2');
    });

    it('counts only the part of a pause in which the instance was not frozen', () => {
      const resuming = (seconds: number) =>
        textOf([output(1, 0, 1, 'input'), freeze('a', 1, 10), output(seconds, 1, 2, 'input')]);
      expect(resuming(12)).to.equal('');
      expect(resuming(18)).to.include('paused for 7000 ms');
    });

    it('allows a low count after the removal only under at-least-once, and never a missing record', () => {
      const low = [...takeover, output(0, 0), output(20, 1, 1)];
      expect(textOf(low, false)).to.equal('');
      expect(textOf(low)).to.include('offset 1 and count 1');
      expect(textOf([...low, output(21, 3)], false)).to.include('where offset 2 was due');
    });

    it('allows only the documented deaths of a removed thread, and none in direct mode', () => {
      const dies = (message: string, isDirect: boolean) =>
        verdictOf([
          { type: 'start', isDirect, ...on('a', 0) },
          ...takeover,
          { type: 'exception', message, ...on('a', 12) },
        ]).violations.length;
      const removed = 'Consumer is not subscribed to any topics';
      expect([dies(removed, false), dies(removed, true), dies('other', false)]).to.deep.equal([
        0, 1, 1,
      ]);
      const aborted = [
        'InvalidTxnStateException',
        'EndTxnResponse: The server experienced an unexpected error',
      ];
      expect(aborted.map((message) => dies(message, false))).to.deep.equal([1, 1]);
    });

    it('excuses a removal for writing nothing only if the process failed and had no output', () => {
      const reason =
        'a was removed because its process was silent for 4000 ms, and wrote nothing while the processes with its standbys did';
      const removals = readSilentRemovals([{ atMs: 20_000, because: [reason] }]);
      expect(textOf([freeze('a', 3, 20), output(2, 0), ...removals])).to.equal('');
      expect(textOf([freeze('a', 17.5, 9), output(17, 0), ...removals])).to.include(
        'but had output',
      );
      expect(textOf([...outage, ...removals])).to.include('no kill, freeze or cut explains');
    });

    it('reads one removal for all members of a process from the journal', () => {
      const members = ['1', '2'].map((memberId) => ({
        ...{ memberId, name: '', instanceId: null, clientHost: '', processId: 'p' },
        clientId: `a-StreamThread-${memberId}-consumer`,
      }));
      const reasons = members.map(
        ({ memberId }) => `${memberId} was removed because its process was silent for 4000 ms`,
      );
      const entry = {
        atMs: 5000,
        because: [`${reasons.join('; ')}; group epoch 2 -> 3`],
        events: members.map(
          (member) =>
            ({ type: 'memberRemoved', member, reason: 'disconnected', text: '' }) as const,
        ),
      };
      expect(readSilentRemovals([entry])).to.deep.equal([removal('a', 5)]);
    });
  });

  it('counts a task that is lost while a gateway fails', () => {
    expect(verdictOf([...outage, close('a', 20, 'lost')])).to.deep.equal({
      violations: [],
      excused: { gatewayFailure: 1 },
      moves: 0,
    });
  });
});
