import { expect } from 'chai';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { lagFindings } from '../../src/admin/api/diagnosis/lag-findings.ts';
import { judgeTasks } from '../../src/admin/api/diagnosis/task-verdicts.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import { verdictOf, workOf } from '../../src/lag/verdict.ts';
import { Chance } from '../differential/chance.ts';
import { subtopology, topology } from '../support/machines/topology-samples.ts';
import { seeds } from '../support/seeds.ts';
import { classicGroup, Simulation, stableGroup } from './simulation.ts';
import {
  describeCase,
  generateVerdictCase,
  isFaulty,
  SIMULATED_EVENTS,
  type VerdictCase,
  WARNING_DUE_MS,
} from './verdict-cases.ts';

const OLD_RECORDS = 300_000;

/** One task that reads `in` and `side`, and commits as Kafka Streams does. */
class Application {
  readonly simulation = new Simulation();
  readonly input;
  readonly side;
  isExactlyOnce = false;
  capacity = 1_000;
  rate = 10;
  hasMembers = true;
  settings = {} as GroupSettings;
  readonly #positions = [0, 0];
  #hasProcessed = false;

  constructor(isClassic = false) {
    const { simulation } = this;
    simulation.createTopic('side', 1);
    simulation.groups.set('g', stableGroup('g', ['in', 'side']));
    if (isClassic) simulation.classicGroups.set('g', classicGroup('g', ['in', 'side']));
    this.input = simulation.partition();
    this.side = simulation.partition(0, 'side');
  }

  skipSide(): void {
    Object.assign(this.side, { end: OLD_RECORDS, committed: NO_COMMIT });
    this.#positions[1] = OLD_RECORDS;
  }

  setRunning(hasMembers: boolean): void {
    const { simulation } = this;
    const state = hasMembers ? 'Stable' : 'Empty';
    this.hasMembers = hasMembers;
    simulation.changeGroup({ state });
    const classic = simulation.classicGroups.get('g');
    if (classic !== undefined) simulation.classicGroups.set('g', { ...classic, state });
  }

  /** Returns the warnings after each second. */
  async run(seconds: number, each: (second: number) => void = () => {}): Promise<string[]> {
    const warnings: string[] = [];
    for (let second = 0; second < seconds; second++) {
      each(second);
      await this.simulation.run(1, (now) => this.#step(now));
      const warned = this.findings.filter(({ severity }) => severity === 'warning');
      const { severity, text } = verdictOf('g', this.judged, this.simulation.sample);
      expect(severity === 'warning', text).to.equal(warned.length > 0);
      warnings.push(warned.map(({ kind, tasks }) => `${kind} ${tasks}`).join());
    }
    return warnings;
  }

  get judged() {
    const { simulation, hasMembers } = this;
    const holding = { memberId: 'm', mayRestore: () => false };
    const holdings = new Map(hasMembers ? [['0_0', holding]] : []);
    const ownership = {
      isClassic: false,
      hasMembers,
      holdings,
      restoring: new Map(),
      moveOf: () => undefined,
    };
    const nowMs = simulation.clock.nowMs();
    return runToCompletion(judgeTasks(simulation.sample.tasks, ownership, this.settings, nowMs));
  }

  get findings() {
    const naming = { names: { nameOf: String }, nowMs: this.simulation.clock.nowMs() };
    const emptyText = this.hasMembers ? undefined : 'it is empty';
    return lagFindings(this.judged, emptyText, naming).filter((draft) => draft !== undefined);
  }

  get work() {
    return workOf(this.simulation.sample.tasks, this.hasMembers);
  }

  #step(second: number): void {
    const partitions = [this.input, this.side];
    for (const [index, partition] of partitions.entries()) {
      const from = Math.max(partition.start, this.#positions[index] ?? 0);
      const end = (this.isExactlyOnce ? partition.openFrom : undefined) ?? partition.end;
      const first = partition.firstRecord(from);
      if (first >= end || this.capacity === 0 || !this.hasMembers) continue;
      this.#positions[index] = Math.min(end, first + this.capacity);
      this.#hasProcessed = true;
    }
    if (this.#hasProcessed && (this.isExactlyOnce || second % 30 === 0)) {
      this.input.committed = this.#positions[0] ?? 0;
      if (this.side.committed !== NO_COMMIT) this.side.committed = this.#positions[1] ?? 0;
      this.#hasProcessed = false;
    }
    this.input.end += this.rate;
  }
}

async function play(verdictCase: VerdictCase): Promise<void> {
  const { seed, event, mode, isExactlyOnce } = verdictCase;
  const random = new Chance(seed);
  const app = Object.assign(new Application(mode === 'classic'), { isExactlyOnce });
  const { input, simulation } = app;
  const isFirst = event === 'hangOnFirstRecord';
  simulation.mayRead = event === 'abortedRecords' || isFirst || random.percent(70);
  if (event === 'quietInput' || (!isFirst && random.percent(30))) app.skipSide();
  if (isFirst) {
    Object.assign(input, { end: 200, committed: NO_COMMIT });
    app.side.committed = NO_COMMIT;
    Object.assign(app, { capacity: 0, rate: 0 });
  } else expect((await app.run(random.between(40, 70))).join('')).to.equal('');

  const transactionSeconds = random.between(30, 59);
  const begin = (second: number): void => {
    if (event === 'leaderChanges')
      input.failure = second % 50 < 8 ? { reason: 'moved' } : undefined;
    if (event === 'shortTransaction' && second % transactionSeconds === 0)
      input.openFrom = input.end;
    if (event === 'bursts' && second % 80 === 0) input.end += 20_000;
    if (second > 0) return;
    if (event === 'hang' || event === 'pause' || event === 'poison') app.capacity = 0;
    if (event === 'slow') app.capacity = 5;
    if (event === 'stop') app.setRunning(false);
    if (event === 'longTransaction') input.openFrom = input.end;
    if (event === 'abortedRecords') app.rate = 0;
  };
  const warnings = await app.run(300, (second) => {
    begin(second);
    if (second !== 40) return;
    if (event === 'stop' && simulation.mayRead) app.rate = 0;
    if (event === 'abortedRecords') input.appendNonRecords(500);
  });
  if (!isFaulty(verdictCase)) {
    expect(warnings.join('')).to.equal('');
    if (event === 'quietInput') expect(app.work).to.have.property('records').below(1_000);
    return;
  }
  const first = warnings.findIndex(Boolean);
  expect(first).to.be.within(1, WARNING_DUE_MS / 1_000);
  for (const warning of warnings.slice(first)) expect(warning).to.match(/ 0_0$/);
  if (event === 'longTransaction') expect(app.work).to.have.property('reason');
  Object.assign(app, { capacity: 1_000 });
  input.openFrom = undefined;
  app.setRunning(true);
  expect((await app.run(90)).at(-1)).to.equal('');
}

describe('the verdict on a task', () => {
  for (const verdictCase of seeds(39).map((seed) => generateVerdictCase(seed, SIMULATED_EVENTS))) {
    const outcome = isFaulty(verdictCase) ? 'is a lasting warning' : 'is no warning';
    it(`${outcome} for ${describeCase(verdictCase)}`, () => play(verdictCase));
  }

  it('is blocked by a transaction in one input, although it commits the other', async () => {
    const app = Object.assign(new Application(), { isExactlyOnce: true });
    await app.run(20);
    Object.assign(app.side, { openFrom: 0, end: 5_000 });
    expect((await app.run(120)).at(-1)).to.equal('blockedTask 0_0');
    expect(app.findings[0]?.text).to.match(
      /offset 0 in partition 0 of side, which holds back 5,000/,
    );
    expect(app.simulation.task.processingRate).to.be.above(0);
    expect(app.work).to.have.property('records').below(100);
  });

  for (const cause of ['aborted', 'deleted']) {
    it(`does not count the ${cause} records of a quiet input beside a busy one`, async () => {
      const app = new Application();
      await app.run(20);
      if (cause === 'aborted') app.side.appendNonRecords(OLD_RECORDS);
      else Object.assign(app.side, { start: OLD_RECORDS, end: OLD_RECORDS });
      expect((await app.run(200)).join('')).to.equal('');
      expect(app.work).to.have.property('records').below(1_000);
    });
  }

  for (const isClassic of [false, true]) {
    for (const hasMembers of [false, true]) {
      const group = `${hasMembers ? 'hung' : 'stopped'} ${isClassic ? 'classic' : 'streams'} group`;
      it(`warns about the known input of a ${group}, whatever hides its other input`, async () => {
        for (const fault of ['deleted', 'unreachable']) {
          const app = new Application(isClassic);
          await app.run(31);
          app.capacity = 0;
          app.setRunning(hasMembers);
          if (fault === 'deleted') app.simulation.topics.delete('side');
          else app.side.failure = { reason: 'broker 2 is unreachable' };
          const warnings = (await app.run(200)).slice(90);
          expect([...new Set(warnings)], fault).to.deep.equal([
            hasMembers ? 'stalledTask 0_0' : 'emptyGroup 0_0',
          ]);
          expect(app.findings[0]?.text).to.match(
            hasMembers
              ? /at least 1,960 records behind in partition 0 of in, from offset \d+$/
              : /^1,960 records wait/,
          );
          expect(app.simulation.sample.records).to.equal(null);
          app.simulation.topics.delete('in');
          expect((await app.run(30)).at(-1), 'without any input').to.equal('');
        }
      });
    }
  }

  it('is unknown if it keeps up with its known input, and falling behind if it does not', async () => {
    const app = new Application();
    app.side.failure = { reason: 'denied' };
    expect((await app.run(200)).join('')).to.equal('');
    expect(app.simulation.task.progress).to.equal('unknown');
    app.capacity = 5;
    expect((await app.run(180)).at(-1)).to.equal('fallingBehind 0_0');
  });

  it('warns about the named input of a stopped group whose patterns are not matched', async () => {
    const app = new Application();
    const inputs = { sourceTopics: ['in'], sourceTopicRegex: ['a.*'] };
    app.simulation.changeGroup({ topology: topology(subtopology('0', inputs)) });
    app.setRunning(false);
    expect((await app.run(100)).at(-1)).to.equal('emptyGroup 0_0');
  });

  it('names both causes of a missing first commit, unless they are silenced', async () => {
    const app = Object.assign(new Application(), { capacity: 0, rate: 0 });
    app.skipSide();
    app.input.committed = NO_COMMIT;
    await app.run(140);
    expect(app.findings[0]?.text).to.match(/hangs .* first record, or it starts at the end/);
    expect(app.findings[0]?.advice).to.contain('add noFirstCommit to its config');
    app.setRunning(false);
    expect((await app.run(20)).at(-1)).to.equal('neverCommitted 0_0');
    app.settings = { ...app.settings, silencedCauses: ['noFirstCommit'] };
    expect(await app.run(1)).to.deep.equal(['']);
  });

  it('is never ok while it is unknown, and gives an autoscaler no figure', async () => {
    const app = Object.assign(new Application(), { rate: 0 });
    app.simulation.mayRead = false;
    await app.run(20);
    app.input.appendNonRecords(500);
    await app.run(120);
    expect(verdictOf('g', app.judged, app.simulation.sample)).to.deep.equal({
      severity: 'info',
      text: 'Cannot tell whether g is keeping up: 0_0 has no known progress.',
    });
    expect(app.work).to.have.property('reason');
    app.setRunning(false);
    expect((await app.run(1)).at(-1)).to.equal('emptyGroup 0_0');
  });
});
