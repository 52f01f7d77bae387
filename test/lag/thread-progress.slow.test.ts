import { expect } from 'chai';
import type { Member } from '../../machines/model/member.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import type { Progress } from '../../src/lag/types.ts';
import { workOf } from '../../src/lag/verdict.ts';
import { subtopology, topology } from '../support/machines/topology-samples.ts';
import { SimulatedPartition, Simulation } from './simulation.ts';
import { verdictOfTasks } from './verdict-of-tasks.ts';

const REPARTITION = 'g-by-key-repartition';
/** 1 MiB holds this many records of about 200 bytes. */
const FETCH_RECORDS = 5_000;

type Task = { readonly id: string; readonly input: SimulatedPartition; position: number };
type Thread = { tasks: Task[]; fetched: { task: Task; end: number }[]; hangs: boolean };
type Options = {
  isClassic: boolean;
  commitEvery: number;
  threads?: number;
  partitions?: number;
  hasRepartition?: boolean;
};

/** Each thread fetches for all its tasks, and processes one partition's records after another. */
class Application {
  readonly simulation: Simulation;
  readonly tasks: Task[] = [];
  readonly skipped = new Set<string>();
  threads: Thread[] = [];
  /** Records per second: in each partition, and what a thread processes in each subtopology. */
  rate = 2;
  speeds = [50, 5_000];
  readonly #options: Options;

  constructor(options: Options) {
    const { partitions = 4, threads = 1, hasRepartition } = options;
    this.#options = options;
    this.simulation = new Simulation(partitions);
    if (hasRepartition) this.simulation.createTopic(REPARTITION, partitions);
    for (const [subtopologyId, topic] of this.#topics.entries())
      for (let index = 0; index < partitions; index++)
        this.tasks.push({
          id: `${subtopologyId}_${index}`,
          input: this.simulation.partition(index, topic),
          position: 0,
        });
    this.assign(threads);
  }

  get #topics(): readonly string[] {
    return this.#options.hasRepartition ? ['in', REPARTITION] : ['in'];
  }

  assign(length: number): void {
    const { simulation } = this;
    for (const task of this.tasks) task.position = Math.max(0, task.input.committed);
    this.threads = Array.from({ length }, (_, thread) => ({
      tasks: this.tasks.filter((_, index) => index % length === thread),
      fetched: [],
      hangs: false,
    }));
    const owned = this.threads.map(({ tasks }) => tasks.map(({ id }) => id));
    if (this.#options.isClassic) {
      const inputs = new Map(this.#topics.map((topic, id) => [`${id}`, [topic]]));
      const members = new Map(owned.map((active, index) => [`m${index}`, { active }]));
      simulation.classicGroups.set('g', {
        groupId: 'g',
        state: 'Stable',
        groupEpoch: 9,
        inputs,
        members,
      });
      return;
    }
    let { members } = simulation.groups.get('g')?.group ?? expect.fail();
    for (const [index, ids] of owned.entries()) {
      const active = ids.map((id) => ({ subtopologyId: id[0], partitions: [Number(id.slice(2))] }));
      const member = { memberId: `m${index}`, assigned: { active } } as unknown as Member;
      members = members.set(member.memberId, member);
    }
    const subtopologies = this.#topics.map((topic, id) =>
      subtopology(`${id}`, { sourceTopics: [topic] }),
    );
    simulation.changeGroup({ members, topology: topology(...subtopologies) });
  }

  addBacklog(records: number): void {
    for (const { id, input } of this.tasks) if (id.startsWith('0_')) input.end += records;
  }

  /** Returns the tasks that have `progress` after each second. */
  async run(seconds: number, ...progress: Progress[]): Promise<string[]> {
    const seen: string[] = [];
    for (let second = 0; second < seconds; second++) {
      await this.simulation.run(1, (now) => this.#step(now));
      const matching = this.simulation.sample.tasks.filter((task) =>
        progress.includes(task.progress),
      );
      seen.push(matching.map(({ task }) => task).join());
    }
    return seen;
  }

  async expectNoWarning(seconds: number): Promise<void> {
    const seen = await this.run(seconds, 'stalled', 'fallingBehind');
    expect(seen.findIndex(Boolean), seen.find(Boolean)).to.equal(-1);
  }

  #step(second: number): void {
    for (const [index, thread] of this.threads.entries()) {
      if (thread.hangs) continue;
      if (second > 0) this.#process(thread);
      if ((second + 7 * index) % this.#options.commitEvery !== 0) continue;
      for (const { input, position } of thread.tasks) if (position > 0) input.committed = position;
    }
    this.addBacklog(this.rate);
  }

  #process(thread: Thread): void {
    if (thread.fetched.length === 0) {
      thread.fetched = thread.tasks
        .filter(({ id }) => !this.skipped.has(id))
        .map((task) => ({ task, end: Math.min(task.input.end, task.position + FETCH_RECORDS) }));
    }
    let seconds = 1;
    for (const { task, end } of [...thread.fetched]) {
      const speed = this.speeds[Number(task.id[0])] ?? 0;
      const count = Math.min(end - task.position, Math.round(seconds * speed));
      seconds = Math.max(0, seconds - count / speed);
      task.position += count;
      const next = this.tasks.find(({ id }) => id === task.id.replace(/^0_/, '1_'));
      if (next !== undefined && next !== task) next.input.end += count;
      if (task.position < end) return;
      thread.fetched.shift();
    }
  }
}

for (const [name, options] of [
  ['an at-least-once streams thread', { isClassic: false, commitEvery: 30 }],
  ['an exactly-once classic thread', { isClassic: true, commitEvery: 1 }],
] as const) {
  describe(`the tasks of ${name}`, () => {
    async function behind(records: number, more: Partial<Options> = {}): Promise<Application> {
      const app = new Application({ ...options, ...more });
      await app.expectNoWarning(31);
      app.addBacklog(records);
      return app;
    }

    it('take turns without a warning until their backlog is gone', async () => {
      const app = await behind(8_000);
      await app.expectNoWarning(90);
      const { sample, clock } = app.simulation;
      expect(
        verdictOfTasks('g', sample.tasks, { total: sample, nowMs: clock.nowMs() }),
      ).to.deep.equal({
        severity: 'info',
        text: 'g is behind: 0_0 is catching up; 0_1, 0_2, 0_3 are waiting for a busy thread.',
      });
      await app.expectNoWarning(800);
      expect(app.simulation.sample.progress).to.deep.equal({ keepingUp: 4 });
    });

    it('get no warning through short turns, a scale-out and added partitions', async () => {
      const app = await behind(15_000, { partitions: 24, threads: 2 });
      app.speeds = [400];
      await app.expectNoWarning(200);
      app.assign(3);
      await app.expectNoWarning(100);
      const input = Object.assign(new SimulatedPartition(), { committed: NO_COMMIT });
      app.simulation.topics.get('in')?.partitions.push(input);
      app.tasks.push({ id: '0_24', input, position: 0 });
      app.assign(3);
      await app.expectNoWarning(400);
    });

    it('get no warning while their backlog moves through a repartition topic', async () => {
      for (const speeds of [
        [50, 5_000],
        [5_000, 50],
      ]) {
        const app = await behind(8_000, { hasRepartition: true });
        Object.assign(app, { speeds, rate: 5 });
        await app.expectNoWarning(900);
      }
    });

    it('are stalled in the usual time if the thread hangs after many turns', async () => {
      const app = await behind(60_000, { partitions: 16, threads: 2 });
      app.speeds = [300];
      await app.expectNoWarning(600);
      (app.threads[1] ?? expect.fail()).hangs = true;
      const seen = await app.run(150, 'stalled');
      expect([...new Set(seen.slice(105))]).to.deep.equal(['0_1,0_3,0_5,0_7,0_9,0_11,0_13,0_15']);
    });

    it('do not excuse a task once the thread keeps up with the others', async () => {
      for (const [records, seconds] of [
        [0, 105],
        [2_000, 270],
      ] as const) {
        const app = await behind(records);
        app.skipped.add('0_2');
        const seen = await app.run(seconds + 100, 'stalled', 'fallingBehind');
        expect([...new Set(seen.slice(seconds))]).to.deep.equal(['0_2']);
        expect(app.simulation.sample.tasks[2]?.progress).to.equal('stalled');
      }
    });

    it('are falling behind without a gap while their total backlog grows', async () => {
      for (const [records, hasRepartition] of [
        [0, false],
        [15_000, false],
        [15_000, true],
      ] as const) {
        const app = await behind(records, { hasRepartition });
        app.rate = 20;
        await app.run(150);
        expect(await app.run(500, 'fallingBehind')).not.to.include('');
        expect(app.simulation.sample.progress).not.to.have.property('stalled');
        app.rate = 0;
        await app.run(120);
        await app.expectNoWarning(100);
      }
    });

    it('count old records as work once one of them commits among these', async () => {
      const app = new Application(options);
      for (const { input } of app.tasks)
        Object.assign(input, { end: 15_000, committed: NO_COMMIT });
      await app.expectNoWarning(31);
      const { tasks, records } = app.simulation.sample;
      expect(workOf(tasks, true)).to.deep.equal({ records, tasks: 4 });
      await app.expectNoWarning(500);
    });

    it('do not count old records if a slow one starts at the end just before a sample', async () => {
      const app = Object.assign(new Application(options), { rate: 0, speeds: [1] });
      for (const { input } of app.tasks)
        Object.assign(input, { end: 15_000, committed: NO_COMMIT });
      const first = app.tasks[0] ?? expect.fail();
      app.threads = [];
      await app.run(1);
      Object.assign(first.input, { committed: 14_990, end: 15_200 });
      await app.run(30);
      expect(workOf(app.simulation.sample.tasks, true)).to.deep.equal({ records: 210, tasks: 1 });
    });
  });
}
