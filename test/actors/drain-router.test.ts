import { expect } from 'chai';
import type { RecordBatch } from '../../actors/ports.ts';
import type { DrainOutcome } from '../../machines/model/drain.ts';
import { emptyGroupEntry } from '../../machines/model/empty.ts';
import { storedGrowthBytes } from '../../machines/model/group-size.ts';
import { apply } from '../../machines/state/apply.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import { decodeRecord, encodeRecord } from '../../src/wire/records/group-record.ts';
import { Harness, type HarnessOptions, joinHeartbeat } from '../support/actors/harness.ts';
import { acknowledge } from '../support/actors/harness-on-faulty-log.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { FaultyLog } from '../support/store/faulty-log.ts';
import { MemoryLog } from '../support/store/memory-log.ts';

const REQUEST = { groupId: 'g', selectors: [{ kind: 'processId', value: 'pA' }] } as const;
const MARK = { type: 'drainMark', groupId: 'g', memberId: 'A', value: { expiresAtMs: 1 } } as const;

/** One group on a log that successive coordinators load. */
class Deployment {
  readonly memory = new MemoryLog();
  readonly log = new FaultyLog(this.memory);
  harness = this.#create({});
  readonly #responses = new Map<string, HeartbeatResponse>();

  static async drained(): Promise<Deployment> {
    const deployment = await new Deployment().restart();
    await deployment.run('A', 'B');
    await deployment.drain();
    await deployment.run('A', 'B');
    return deployment;
  }

  get storedMarks(): readonly string[] {
    const marks = new Set<string>();
    for (const record of this.memory.batches.flatMap(({ records }) => records)) {
      if (record.type === 'drainMark') marks[record.value ? 'add' : 'delete'](record.memberId);
    }
    return [...marks];
  }

  async restart(options: Partial<HarnessOptions> = {}): Promise<this> {
    this.harness = this.#create(options);
    await this.harness.start();
    await this.harness.clock.settle();
    return this;
  }

  /** Starts a coordinator that skips the marks, as a release without drains does. */
  rollBack(): Promise<this> {
    const { log } = this;
    return this.restart({
      recordLog: {
        admit: (batch: RecordBatch) => log.admit(batch),
        append: (batches) => log.append(batches),
        close: () => log.close(),
        load: (shard, onRecord, onUnknown) =>
          log.load(shard, (record) => record.type === 'drainMark' || onRecord(record), onUnknown),
      },
    });
  }

  drain(): Promise<DrainOutcome> {
    return this.harness.settle(this.harness.router.drains.start(REQUEST));
  }

  async state(): Promise<string | undefined> {
    const { harness } = this;
    const outcome = await harness.settle(
      harness.router.drains.progress('g', { processIds: ['pA'] }),
    );
    return outcome.kind === 'refused' ? outcome.reason : outcome.processes[0]?.state;
  }

  /** Has the members join or acknowledge, and returns how many active tasks each ends with. */
  async run(...memberIds: string[]): Promise<readonly number[]> {
    for (let round = 0; round < 5; round++) {
      for (const memberId of memberIds) {
        const last = this.#responses.get(memberId);
        const request = last ? acknowledge('g', memberId, last) : joinHeartbeat('g', memberId);
        const response = await this.harness.heartbeat(request);
        expect(response.error).to.equal('NONE');
        const activeTasks = response.activeTasks ?? last?.activeTasks ?? [];
        this.#responses.set(memberId, { ...response, activeTasks });
      }
    }
    return memberIds.map((id) => this.#responses.get(id)?.activeTasks?.[0]?.partitions.length ?? 0);
  }

  async leave(memberId: string): Promise<void> {
    this.#responses.delete(memberId);
    await this.harness.heartbeat(idleHeartbeat('g', memberId, -1));
  }

  #create(options: Partial<HarnessOptions>): Harness {
    const harness = new Harness({ recordLog: this.log, compute: assignDirectly, ...options });
    harness.topics.set('in', 4);
    return harness;
  }
}

describe('DrainRouter', () => {
  it('responds only once the mark is durable', async () => {
    const deployment = await new Deployment().restart();
    await deployment.run('A', 'B');
    const { harness, log } = deployment;
    log.hold();
    const outcomes: DrainOutcome[] = [];
    for (const _ of [1, 2])
      void harness.router.drains.start(REQUEST).then((outcome) => outcomes.push(outcome));
    await harness.clock.settle();
    expect(outcomes).to.deep.equal([]);
    log.release();
    await harness.clock.settle();
    expect(outcomes.map(({ kind }) => kind)).to.deep.equal(['progress', 'progress']);
    expect(harness.journal.filter(({ cause }) => cause === 'drain')).to.have.length(1);
  });

  it('changes nothing if the write fails', async () => {
    const deployment = await new Deployment().restart();
    await deployment.run('A', 'B');
    deployment.log.failAppend(deployment.log.appendCount + 1);
    expect(await deployment.drain()).to.include({ reason: 'unavailable' });
    expect(await deployment.state()).to.equal('notDraining');
    expect(await deployment.run('A', 'B')).to.deep.equal([2, 2]);
  });

  it('does not report a process as gone while its shard is not loaded', async () => {
    const deployment = new Deployment();
    expect(await deployment.state()).to.equal('unavailable');
    expect(await deployment.drain()).to.include({ reason: 'unavailable' });
    expect(await (await deployment.restart()).state()).to.equal('unknownGroup');
  });

  it('omits the process from the exported problem until the undo', async () => {
    const { harness } = await Deployment.drained();
    const memberIds = () => [...(harness.router.problem('g')?.members.keys() ?? [])].sort();
    expect(memberIds()).to.deep.equal(['B']);
    await harness.settle(harness.router.drains.undo(REQUEST));
    expect(memberIds()).to.deep.equal(['A', 'B']);
  });

  it('loads the mark of a thread that has just left, for its replacement', async () => {
    const deployment = await new Deployment().restart();
    const send = (request: HeartbeatRequest, thread: number) =>
      deployment.harness.heartbeat(request, {
        clientId: `a-StreamThread-${thread}-consumer`,
        clientHost: '/127.0.0.1',
        apiVersion: 1,
      });
    await send(joinHeartbeat('g', 'A'), 1);
    await deployment.run('B');
    await deployment.drain();
    await send(idleHeartbeat('g', 'A', -1), 1);
    await deployment.restart();
    await send({ ...joinHeartbeat('g', 'A2'), processId: 'pA' }, 2);
    expect(deployment.storedMarks).to.deep.equal(['A2']);
  });

  it('keeps a drain across a restart without a write, and deletes the mark with its member', async () => {
    const deployment = await Deployment.drained();
    const { appendCount } = deployment.log;
    await deployment.restart();
    expect(await deployment.run('A', 'B')).to.deep.equal([0, 4]);
    expect(await deployment.state()).to.equal('safe');
    expect(deployment.log.appendCount).to.equal(appendCount);
    await deployment.leave('A');
    expect(deployment.storedMarks).to.deep.equal([]);
  });

  it('ends the drains of a coordinator that starts with drains disabled', async () => {
    const deployment = await (await Deployment.drained()).restart({ profile: 'kafka' });
    expect(deployment.storedMarks).to.deep.equal([]);
    expect(await deployment.run('A', 'B')).to.deep.equal([2, 2]);
  });

  describe('after a release without drains has owned the shard', () => {
    let deployment: Deployment;
    beforeEach(async () => {
      deployment = await (await Deployment.drained()).rollBack();
    });

    it('keeps a mark that the target still honours', async () => {
      await deployment.run('A', 'B');
      await (await deployment.restart()).run('A', 'B');
      expect(await deployment.state()).to.equal('safe');
    });

    it('drops the mark of a process that was given tasks again', async () => {
      await deployment.run('A', 'B', 'C');
      const shares = await deployment.run('A', 'B', 'C');
      expect(shares[0]).to.be.above(0);
      await deployment.restart();
      expect(deployment.storedMarks).to.deep.equal([]);
      expect(await deployment.run('A', 'B', 'C')).to.deep.equal(shares);
    });

    it('does not apply the mark of a deleted member to a later one with its id', async () => {
      await deployment.leave('A');
      await deployment.restart();
      expect(deployment.storedMarks).to.deep.equal([]);
      expect(await deployment.run('A', 'B')).to.deep.equal([2, 2]);
    });

    it('does not bring back a deleted group', async () => {
      for (const memberId of ['A', 'B']) await deployment.leave(memberId);
      await deployment.harness.settle(deployment.harness.router.delete(['g']));
      const { harness } = await deployment.restart();
      expect(harness.router.groupIds()).to.deep.equal([]);
      expect(harness.journal).to.deep.equal([]);
      expect(deployment.storedMarks).to.deep.equal([]);
    });
  });
});

describe('the drain mark record', () => {
  it('has a fixed encoding', () => {
    const { key, value } = encodeRecord(MARK);
    expect([key.toString('hex'), value?.toString('hex')]).to.deep.equal([
      '7596000167000141',
      '0000000000000000000100',
    ]);
    expect(decodeRecord(key, value)).to.deep.equal(MARK);
    expect(decodeRecord(key, null)).to.deep.equal({ ...MARK, value: null });
  });

  it('stores what concerns a replaced thread or a refusal in tagged fields, which earlier releases skip', () => {
    const departure = { processId: 'p', clientId: 'c', atMs: 2, mayHaveFailed: true };
    for (const [fields, hex] of [
      [{ inheritedAtMs: 2 }, '0100080000000000000002'],
      [{ isRefused: true }, '01020101'],
      [{ departure }, '01010f010270026300000000000000020100'],
    ] as const) {
      const record = { ...MARK, value: { ...MARK.value, ...fields } };
      const { key, value } = encodeRecord(record);
      expect(value?.toString('hex')).to.equal(`00000000000000000001${hex}`);
      expect(decodeRecord(key, value)).to.deep.equal(record);
    }
  });

  it('counts against the memory budget until it is deleted', () => {
    const marked = apply(emptyGroupEntry('g'), MARK);
    const unmarked = apply(marked, { ...MARK, value: null } satisfies GroupRecord);
    expect(storedGrowthBytes(unmarked, marked)).to.be.above(0);
    expect(storedGrowthBytes(marked, unmarked)).to.equal(-storedGrowthBytes(unmarked, marked));
  });
});
