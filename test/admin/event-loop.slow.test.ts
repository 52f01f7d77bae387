import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { newMember } from '../../machines/model/empty.ts';
import { serialize } from '../../src/admin/api/serialize.ts';
import type { AdminDependencies } from '../../src/admin/dependencies.ts';
import { AdminCalls } from '../../src/admin/relay/admin-calls.ts';
import { json, type Route } from '../../src/admin/route.ts';
import { THIS_INSTANCE } from '../../src/admin/scope.ts';
import type { ShardOwners } from '../../src/ha/relay/shard-owners.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { createMetrics } from '../../src/observe/metrics.ts';
import { LevelJournal } from '../../src/store/level/level-journal.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { AdminFixture, entry } from '../support/server/admin-fixture.ts';

/** Handling this many items takes far longer than one slice on any machine. */
const ITEMS = 5_000;

describe('admin requests and the event loop', () => {
  let fixture: AdminFixture;
  let turn: number;
  /** The turns of the event loop in which a watched field was read. */
  let reads: number[];
  let ticker: NodeJS.Immediate;

  beforeEach(() => {
    fixture = new AdminFixture();
    [turn, reads] = [0, []];
    const tick = () => {
      turn++;
      ticker = setImmediate(tick);
    };
    tick();
  });
  afterEach(() => {
    clearImmediate(ticker);
    return fixture.close();
  });

  function watch<T extends object>(object: T, field: keyof T): T {
    const value = object[field];
    const get = () => {
      reads.push(turn);
      return value;
    };
    return Object.defineProperty(object, field, { get, enumerable: true });
  }

  function expectSlices(): void {
    const counts = new Map<number, number>();
    for (const read of reads) counts.set(read, (counts.get(read) ?? 0) + 1);
    expect(reads.length).to.be.at.least(ITEMS);
    expect(Math.max(...counts.values()), 'reads in one turn').to.be.below(ITEMS);
  }

  function probeRoute(handle: Route['handle']): Route {
    return { path: ['probe'], description: 'test', scope: THIS_INSTANCE, handle };
  }

  function sendProbes(count: number): Socket {
    const socket = connect(fixture.server.address).on('error', () => undefined);
    socket.write('GET /probe HTTP/1.1\r\nhost: localhost\r\n\r\n'.repeat(count));
    return socket;
  }

  for (const query of ['task=0_1', 'member=B', 'word=none', 'match=none']) {
    it(`runs other work during a journal search with ${query}`, async () => {
      await fixture.open();
      fixture.journal = Array.from({ length: ITEMS }, () =>
        entry({ because: watch(['Task 0_2 moves'], 0) }),
      );
      expect((await fixture.request(`/groups/orders/journal?${query}`)).status).to.equal(200);
      expectSlices();
    });
  }

  it('runs other work while it builds the state of a group', async () => {
    await fixture.open();
    const view = fixture.groups.get('orders') ?? expect.fail();
    let { members } = view.group;
    for (let index = 0; index < ITEMS; index++)
      members = members.set(`m${index}`, watch(newMember(`m${index}`), 'clientHost'));
    fixture.groups = new Map([['orders', { ...view, group: { ...view.group, members } }]]);
    expect((await fixture.request('/groups/orders/state')).status).to.equal(200);
    expectSlices();
  });

  it('runs other work while it renders the metrics of groups', async () => {
    const metrics = createMetrics({ processMetrics: false });
    const groupIds = Array.from({ length: ITEMS }, (_, index) => `g${index}`);
    metrics.watchGroupHealth({
      groupsMax: ITEMS,
      log: fixture.log,
      groupIds: () => groupIds,
      has: () => true,
      *health(groupId) {
        yield;
        const figures = { members: 1, lagRecords: 1, behindMs: 1, stalledTasks: 1 };
        return watch({ groupId, severity: 'ok' as const, findings: [], ...figures }, 'behindMs');
      },
    });
    await fixture.open({ metrics });
    // A scrape does not wait long for the first diagnosis.
    while (reads.length === 0) await fixture.request('/metrics');
    expectSlices();
  });

  it('runs other work while it reads a journal from memory', async () => {
    await fixture.open();
    const journal = await LevelJournal.open({
      keyValues: new MemoryKeyValues(),
      clock: systemClock,
      log: fixture.log,
      bounds: { retentionMs: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER },
    });
    for (let atMs = 0; atMs < ITEMS; atMs++) journal.write(entry({ atMs }));
    await journal.flush();
    const before = turn;
    const entries: readonly JournalEntry[] = await journal.read('orders', { limit: ITEMS });
    expect(entries).to.have.length(ITEMS);
    expect(turn - before).to.be.above(5);
  });

  it('serializes a nested list one element at a time', async () => {
    await fixture.open();
    const staged = Array.from({ length: 10 }, () => watch({ task: '0_1' }, 'task'));
    for (const _ of serialize({ pending: { staged } })) await nextTurn();
    expect(new Set(reads).size).to.equal(10);
  });

  it('starts requests that arrive together in separate turns', async () => {
    const handle = () => {
      reads.push(turn);
      return json({});
    };
    await fixture.open({ apiRoutes: [probeRoute(handle)] });
    const socket = sendProbes(20);
    while (reads.length < 20) await once(socket, 'data');
    socket.destroy();
    expect(new Set(reads).size).to.equal(20);
  });

  it('closes a connection that has more than 32 unanswered requests', async () => {
    const handle = () => {
      reads.push(turn);
      return json({});
    };
    await fixture.open({ apiRoutes: [probeRoute(handle)] });
    await new Promise((resolve) => sendProbes(1_000).resume().once('close', resolve));
    // This request takes its turn after all that were admitted.
    await fixture.request('/health/live');
    expect(reads).to.have.length(32);
  });

  it("aborts a request's signal when its client disconnects", async () => {
    const signals: AbortSignal[] = [];
    const handle: Route['handle'] = async ({ signal }) => {
      signals.push(signal);
      await once(signal, 'abort');
      throw signal.reason;
    };
    await fixture.open({ apiRoutes: [probeRoute(handle)] });
    const socket = sendProbes(1);
    while (signals[0] === undefined) await nextTurn();
    expect(signals[0].aborted).to.equal(false);
    socket.destroy();
    await once(signals[0], 'abort');
    await nextTurn();
    expect(fixture.logged).to.deep.equal([]);
  });

  it('sends another instance a large response whole', async () => {
    await fixture.open();
    const route = probeRoute(() => ({ ...json({}), body: Buffer.alloc(32 * 2 ** 20 + 1) }));
    const local = {
      routes: [route],
      dependencies: {} as AdminDependencies,
      fingerprint: async () => [],
    };
    const owners = { servesAll: () => true } as unknown as ShardOwners;
    const { admin } = new AdminCalls(local, owners, fixture.log).handlers();
    const request = Buffer.from(JSON.stringify({ url: '/probe', body: null }));
    const result = await admin?.({ shards: [], route: 'probe', request }, undefined as never);
    expect([result?.response?.status, result?.response?.body?.length]).to.deep.equal([
      200,
      32 * 2 ** 20 + 1,
    ]);
  });
});
