import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { groupRoutes } from '../../src/admin/group-routes.ts';
import { AdminRelay, type AdminRelayDependencies } from '../../src/admin/relay/admin-relay.ts';
import { parseRequest } from '../../src/admin/route.ts';
import { filterByPattern, SEARCHES_MAX, withinSearchLimits } from '../../src/admin/search.ts';
import { ShardOwners, type ShardOwnersDependencies } from '../../src/ha/relay/shard-owners.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { AdminFixture, entry } from '../support/server/admin-fixture.ts';

const SLOW_PATTERN = '([a-e0].{0,30}){30}!';
/** Irregular texts keep the engines from caching states, so that matching all takes minutes. */
const SLOW_TEXTS = Array.from(
  { length: 10_000 },
  (_, index) =>
    `!${Array.from({ length: 30 }, (_, part) => Math.sin(index * 30 + part).toString(16)).join('')}`,
);
const TIME_LIMIT_ERROR =
  'The search reached its time limit of 5000 ms. Use a simpler pattern, or try again when the server is less busy.';
const NEVER = new AbortController().signal;

describe('admin searches', () => {
  for (const path of ['/groups', '/groups/orders/journal']) {
    it(`GET ${path} serves other requests during a slow search, and ends it at the time limit`, async () => {
      const deadlines: { delayMs: number; expire: () => void }[] = [];
      const clock = new ManualClock();
      clock.after = (delayMs, expire) => {
        deadlines.push({ delayMs, expire });
        return () => undefined;
      };
      const fixture = await new AdminFixture().open({ clock, responseTimeoutMs: 60_000 });
      try {
        const view = fixture.groups.get('orders') ?? expect.fail();
        fixture.groups = new Map(['orders', ...SLOW_TEXTS].map((id) => [id, view]));
        fixture.journal = SLOW_TEXTS.map((text) => entry({ because: [text] }));
        const slow = fixture.requestJson(`${path}?match=${encodeURIComponent(SLOW_PATTERN)}`);
        while (deadlines[0] === undefined) await nextTurn();
        expect((await fixture.request('/health/live')).status).to.equal(200);
        expect((await fixture.requestJson('/groups?match=^orders')).body).to.include({ total: 1 });
        expect(deadlines[0].delayMs).to.equal(5_000);
        deadlines[0].expire();
        expect(await slow).to.deep.equal({ status: 503, body: { error: TIME_LIMIT_ERROR } });
      } finally {
        await fixture.close();
      }
    }).timeout(60_000);
  }

  it('finds the same items as a plain filter, across batches and up to the limit', async () => {
    const items = Array.from({ length: 3_000 }, (_, index) => index);
    const textsOf = (item: number) =>
      Array.from({ length: item === 1_500 ? 5_000 : item % 4 }, (_, part) =>
        `${item + part}`.padStart(item % 500 === 1 ? 100_000 : 1),
      );
    const expected = items.filter((item) => textsOf(item).some((text) => text.endsWith('7')));
    const search = { pattern: '7$', textsOf, signal: NEVER };
    expect(await filterByPattern(items, search)).to.deep.equal(expected);
    expect(await filterByPattern(items, { ...search, limit: 3 })).to.deep.equal(
      expected.slice(0, 3),
    );
  });

  it('rejects an invalid pattern even if there is nothing to search', async () => {
    const search = filterByPattern([], { pattern: '(a', textsOf: () => [], signal: NEVER });
    expect(await search.catch(String)).to.match(/^HttpError: Invalid pattern "\(a"/);
  });

  it('examines no further items once it is aborted', async () => {
    const controller = new AbortController();
    let examined = 0;
    const textsOf = (text: string) => {
      if (++examined === 10) controller.abort('gone');
      return [text];
    };
    const search = filterByPattern(SLOW_TEXTS, {
      pattern: 'x',
      textsOf,
      signal: controller.signal,
    });
    expect([await search.catch(String), examined]).to.deep.equal(['gone', 10]);
  });

  it('runs eight searches at a time, and counts the wait towards the time limit', async () => {
    const clock = new ManualClock();
    let started = 0;
    const search = (signal: AbortSignal) =>
      new Promise((_, reject) => {
        started++;
        signal.addEventListener('abort', () => setImmediate(reject, signal.reason));
      });
    const searches = Array.from({ length: SEARCHES_MAX + 2 }, () =>
      withinSearchLimits(clock, NEVER, search).catch(({ message }) => message),
    );
    await clock.settle();
    expect(started).to.equal(8);
    await clock.advance(5_000);
    expect(await Promise.all(searches)).to.deep.equal(Array(10).fill(TIME_LIMIT_ERROR));
    await clock.settle();
    expect(await withinSearchLimits(clock, NEVER, async () => 'found')).to.equal('found');
  });

  it("waits long enough for another instance's search to report its time limit", async () => {
    const owners = new ShardOwners({
      shardCount: 1,
      directory: { ownerOf: () => ({ id: 'other' }) },
      peers: { channel: () => ({}) },
      isServing: () => false,
      clock: new ManualClock(),
    } as unknown as ShardOwnersDependencies);
    const request = async (owner: unknown, ...[, , , timeoutMs]: number[]) => {
      if (owner === 'self') return { status: 200, body: '{"total":0,"groups":[]}' };
      expect(timeoutMs).to.be.within(6_000, 9_000);
      return { status: 503, body: JSON.stringify({ error: TIME_LIMIT_ERROR }) };
    };
    const relay = new AdminRelay({
      owners,
      calls: { request },
    } as unknown as AdminRelayDependencies);
    const route = groupRoutes[0] ?? expect.fail();
    const response = relay.handle(route, parseRequest(route, '/groups?match=a', undefined));
    expect(await response.catch(({ message }) => message)).to.equal(TIME_LIMIT_ERROR);
  });
});
