import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import type { JournalEvent } from '../../../machines/explain/events.ts';
import { entryLines } from '../../../src/history/entry-text.ts';
import { formatRebalanceDuration } from '../../../src/lib/format.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { entry } from '../../support/server/admin-fixture.ts';

const HINT = "Add --steps for every decision, or --task for a task's moves.";

function rebalance(second: number, text: string, changes: object = {}) {
  const triggers = [{ kind: 'joined', memberId: null, text }];
  const figures = { startedAtMs: second * 1_000, durationMs: 2_000, movedTasks: 3 };
  return { ...figures, outcome: 'completed', triggers, triggerCount: 1, ...changes };
}

/** Runs the command against a server that has the journal and the given routes. A number is a status. */
async function why(routes: Readonly<Record<string, object | number>>) {
  const journal = { groupId: 'orders', entries: [entry({ because: ['a step'] })] };
  const server = createServer(({ url = '' }, response) => {
    const path = url.replace(/\?.*/, '');
    const body = path.endsWith('/journal') ? journal : (routes[path] ?? 404);
    if (typeof body === 'number') response.writeHead(body).end('{"error":"Failed"}');
    else response.end(JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const admin = `--admin=127.0.0.1:${(server.address() as AddressInfo).port}`;
  const io = new FakeIo();
  const code = await io.run('groups', 'why', 'orders', admin).finally(() => server.close());
  return { code, lines: io.output.split('\n').slice(0, -1) };
}

describe('groups why without options', () => {
  it('prints the rebalances of both protocols in order, and then what is waiting', async () => {
    const pause = { taskMs: 5_900, restorationMs: 0, tasks: 3, openTasks: 1, gaps: [] };
    const longestUnowned = { ms: 45_000, isInferred: true };
    const open = rebalance(9, 'b joined', { outcome: 'inProgress', triggerCount: 3, pause });
    const { lines } = await why({
      '/api/rebalances': { rebalances: [rebalance(1, 'a\n\u001b[2J'), open] },
      '/api/classic-rebalances': { rebalances: [rebalance(5, 'c left', { longestUnowned })] },
      '/groups/orders/state': { pending: { holds: [{ tasks: ['0_1'], text: 'b is silent' }] } },
    });
    expect(lines).to.deep.equal([
      'STARTED (UTC)        TOOK        MOVED  PAUSED                        TRIGGER',
      '1970-01-01 00:00:01  2 s         3      Unknown                       a\\u000a\\u001b[2J',
      '1970-01-01 00:00:05  2 s         3      no owner for 45 s (inferred)  c left',
      '1970-01-01 00:00:09  2 s so far  3      at least 5.9 task-s           b joined, and 2 more changes',
      '',
      'Waiting now:',
      '  0_1, because b is silent',
      '',
      HINT,
    ]);
  });

  it("gives a rebalance the same duration as its last step and the console's list do", async () => {
    for (const [durationMs, text] of [
      [10_600, '10.6 s'],
      [754_200, '12 min 34 s'],
    ] as const) {
      const ended = rebalance(1, 'a joined', { durationMs });
      const { lines } = await why({ '/api/rebalances': { rebalances: [ended] } });
      const events = [{ type: 'rebalanceEnded', rebalance: ended } as unknown as JournalEvent];
      expect(lines[1]).to.contain(`  ${text}  `);
      expect(entryLines(entry({ events })).at(-1)).to.contain(`completed in ${text}:`);
      expect(formatRebalanceDuration(durationMs)).to.equal(text);
    }
  });

  it('prints the pauses outside a rebalance, such as a restoration after a failover', async () => {
    const pause = { taskMs: 90_000, restorationMs: 0, tasks: 3, openTasks: 0, gaps: [] };
    const otherPauses = [
      { endedAtMs: 60_000, pause },
      { endedAtMs: null, pause: { ...pause, openTasks: 1 } },
    ];
    const { lines } = await why({
      '/api/rebalances': { rebalances: [rebalance(1, 'a joined')], otherPauses },
    });
    expect(lines.slice(3, 6)).to.deep.equal([
      'Latest pauses outside a rebalance:',
      '  Until 1970-01-01 00:01:00: 3 tasks paused for 90 task-seconds',
      '  Now: 3 tasks paused for at least 90 task-seconds; 1 task not yet seen running',
    ]);
  });

  it("prints the server's label of a pause", async () => {
    const rebalances = [rebalance(1, 'a joined', { pauseLabel: { figure: 'Still paused' } })];
    const { lines } = await why({ '/api/rebalances': { rebalances } });
    expect(lines[1]).to.match(/Still paused +a joined$/);
  });

  it('shows only the latest ten rebalances', async () => {
    const rebalances = Array.from({ length: 500 }, (_, n) => rebalance(n, `trigger ${n}`));
    const { lines } = await why({ '/api/rebalances': { rebalances } });
    expect(lines).to.have.length(14);
    expect(lines[0]).to.equal('Not shown: 490 earlier rebalances.');
    expect(lines[11]).to.match(/trigger 499$/);
  });

  it('prints the entries if the server has no timeline, but fails if the timeline does', async () => {
    expect((await why({})).lines.slice(1)).to.deep.equal(['    a step']);
    expect(await why({ '/api/rebalances': 500 })).to.deep.equal({ code: 1, lines: [] });
  });
});
