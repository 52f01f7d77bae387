import { expect } from 'chai';
import type { JournalEntry, UnwordedEntry } from '../../actors/ports.ts';
import { sessionKey } from '../../actors/shard/shard-timers.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import { waitSource } from '../../src/admin/api/diagnosis/find-waits.ts';
import { shardFor } from '../../src/admin/dependencies.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { HistoryRecorder } from '../../src/history/recorder.ts';
import { packEntry, unpackEntry, wordEntry } from '../../src/store/journal/packed-entries.ts';
import { Harness, type HarnessOptions } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { topologyOf } from '../support/machines/group-fixture.ts';
import { SimulatedMember, type TaskReport } from '../support/machines/simulated-member.ts';
import { MemoryLog } from '../support/store/memory-log.ts';

/** A stateful group of six tasks on real shards. Member N has the client id of instance `orders-N`. */
export class RecordedGroup {
  readonly log = new MemoryLog();
  harness: Harness;
  readonly entries: JournalEntry[] = [];
  /** The members that still send heartbeats. */
  readonly members = new Map<number, SimulatedMember>();
  /** The entries as the store receives them. */
  readonly written: UnwordedEntry[] = [];
  recorder: HistoryRecorder;
  /** Whether requests come from the Java library. */
  isDirect = false;
  apiVersion = 1;
  /** Overrides the client id of member N. */
  readonly clientIds = new Map<number, string>();
  onWarning = (fields: object, _text: string): unknown => expect(fields).to.equal(undefined);
  #joins = 0;

  private constructor(settings: HarnessOptions['settings'] = {}) {
    this.harness = new Harness({ recordLog: this.log, compute: assignDirectly, settings });
    this.recorder = this.newRecorder();
  }

  static async start(settings?: HarnessOptions['settings']): Promise<RecordedGroup> {
    const group = new RecordedGroup(settings);
    await group.harness.start();
    for (const topic of ['in', 'app-store-changelog']) group.harness.topics.set(topic, 6);
    return group;
  }

  get live() {
    return this.harness.router.view('g')?.group;
  }

  get moves(): string[] {
    return this.entries.flatMap(entryLines).filter((line) => line.includes(' moved from '));
  }

  newRecorder(): HistoryRecorder {
    return new HistoryRecorder({
      journal: {
        write: (entry) => {
          this.written.push(entry);
          this.entries.push(storeAndRead(entry));
        },
      },
      settings: this.harness.routerOptions.settings,
      log: { warn: (fields, text) => this.onWarning(fields, text) },
    });
  }

  /** Lets the recorder follow restorations, as it does in a server. */
  followReports(): void {
    const { clock, router, shards } = this.harness;
    this.harness.onReport = (...report) => this.recorder.reported(...report);
    this.recorder.follow({
      clock,
      tracksLag: true,
      view: (groupId) => router.view(groupId),
      silenceMs: (groupId, memberId) =>
        shardFor(groupId, shards.all).timers.elapsedMs(sessionKey(groupId, memberId)),
    });
  }

  /** Lets the recorder follow the waits of rebalances, as it does in a server. */
  followWaits(): void {
    const { clock, router, shards, topics, routerOptions } = this.harness;
    const { settings, behaviour } = routerOptions;
    const topicCreator = { failures: () => undefined };
    const parts = { clock, topics, settings, behaviour, topicCreator };
    this.harness.onCheck = (draft) => this.harness.drafts.push(draft);
    this.recorder.followWaits(waitSource({ ...parts, coordinator: router, shards: shards.all }));
  }

  /** Drops what the recorder knows, as a restart or failover of Headgate does after this many seconds. */
  async reload(seconds = 0): Promise<void> {
    this.recorder.close();
    await this.harness.clock.advance(1000 * seconds);
    this.recorder = this.newRecorder();
    this.followReports();
    this.recorder.shardLoaded(0, ['g']);
  }

  /** Like {@link reload}, but the shards also stop and load the group, so that no member has been heard. */
  async restart(seconds: number): Promise<void> {
    const { clock, topics, settings, shards } = this.harness;
    this.recorder.close();
    await this.harness.settle(shards.close(0));
    await clock.advance(1000 * seconds);
    const options = { recordLog: this.log, compute: assignDirectly, clock, topics, settings };
    this.harness = new Harness(options);
    this.recorder = this.newRecorder();
    this.followReports();
    this.harness.shards.watch(this.recorder);
    await this.harness.start();
  }

  async join(n: number, fields: Partial<HeartbeatRequest> = {}): Promise<void> {
    const memberId = `id${++this.#joins}`.padEnd(22, 'x');
    this.members.set(n, new SimulatedMember(memberId, `p${n}`, topologyOf('T')));
    await this.send(n, fields);
  }

  /** Sends a last heartbeat, by default a leave. */
  async stop(n: number, fields: Partial<HeartbeatRequest> = { memberEpoch: -1 }): Promise<void> {
    await this.send(n, fields);
    this.members.delete(n);
  }

  async send(
    n: number,
    fields: Partial<HeartbeatRequest>,
    report: TaskReport = 'told',
  ): Promise<void> {
    const member = this.members.get(n) ?? expect.fail(`Member ${n} is not running`);
    const client = {
      clientId: this.clientIds.get(n) ?? `orders-${n}-StreamThread-1-consumer`,
      clientHost: `/192.0.2.${n}`,
      apiVersion: this.apiVersion,
      connectionId: n,
      direct: this.isDirect ? { holdsIdentity: false, isThroughGateway: false } : undefined,
    };
    const heartbeat = (tasks: TaskReport) =>
      this.harness.heartbeat({ ...member.request(tasks), ...fields }, client);
    const response = await heartbeat(report);
    const isAskedForLists =
      report === 'silent' && response.error === 'COORDINATOR_LOAD_IN_PROGRESS';
    member.receive(isAskedForLists ? await heartbeat('repeated') : response);
    for (const draft of this.harness.drafts.splice(0)) {
      if (draft.cause === 'waits changed') this.recorder.checkWaits(draft);
      else this.recorder.write(draft);
    }
  }

  /** Lets every member send one heartbeat per second. */
  async run(
    seconds: number,
    { lag, report }: { lag?: number; report?: TaskReport } = {},
  ): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.harness.clock.advance(1000);
      for (const [n, member] of this.members) await this.send(n, member.offsetReport(lag), report);
    }
  }
}

/** Both stores must return the same entry. */
function storeAndRead(entry: UnwordedEntry): JournalEntry {
  const read = unpackEntry(entry.groupId, JSON.parse(JSON.stringify(packEntry(entry))));
  expect(read).to.deep.equal(JSON.parse(JSON.stringify(wordEntry(entry))));
  return read;
}

/** Returns a stable group in which orders-2 has taken over half of the tasks. */
export async function twoMembers(second: Partial<HeartbeatRequest> = {}): Promise<RecordedGroup> {
  const group = await RecordedGroup.start();
  await group.join(1);
  await group.join(2, second);
  await group.run(3);
  return group;
}
