import { once } from 'node:events';
import { expect } from 'chai';
import { groupToken } from '../../src/admin/group-token.ts';
import { json } from '../../src/admin/route.ts';
import { THIS_INSTANCE } from '../../src/admin/scope.ts';
import type { AdminOptions } from '../../src/admin/server.ts';
import { Secret } from '../../src/lib/secret.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { AdminFixture } from '../support/server/admin-fixture.ts';
import { waitFor } from '../support/wait-for.ts';

const [ADMIN, READ] = ['admin-hunter2-0123456789', 'read-hunter2-0123456789'];
const GROUP = groupToken(new Secret(ADMIN), 'orders');
const TOKENS = { current: new Secret(ADMIN), previous: undefined, readOnly: new Secret(READ) };
const REBALANCE = '/groups/orders/rebalance';

describe('the log of admin requests', () => {
  let fixture: AdminFixture;
  let log: RecordingLogger;
  let clock: ManualClock;
  afterEach(() => fixture.close());

  async function open(changes: Partial<AdminOptions> = {}): Promise<void> {
    [log, clock] = [new RecordingLogger(), new ManualClock()];
    const refuse = async () => ({ kind: 'refused', reason: 'lastProcess', message: 'No' }) as const;
    fixture = await new AdminFixture().open({
      log,
      clock,
      tokens: { current: TOKENS, onChange: () => {} },
      rebalance: async () => ({ kind: 'started', groupEpoch: 4 }),
      drains: { start: refuse, undo: refuse, progress: refuse },
      ...changes,
    });
  }

  async function send(token: string, path: string, body?: string, signal?: AbortSignal) {
    const response = await fetch(`http://127.0.0.1:${fixture.server.address.port}${path}`, {
      headers: {
        ...(token !== '' && { authorization: `Bearer ${token}` }),
        ...(body !== undefined && { 'content-type': 'application/json' }),
      },
      ...(body !== undefined && { method: 'POST', body }),
      signal: signal ?? null,
    });
    return response.text();
  }

  const logged = () =>
    log.lines.map(({ level, fields }) => [level, ...Object.values(fields)].join(' '));

  it('has one line for each change, backup and refusal, and none for views and polls', async () => {
    await open();
    await send(ADMIN, `${REBALANCE}?token=${ADMIN}`, '{}');
    await send(ADMIN, '/groups/orders/drain', 'null');
    await send(ADMIN, '/groups/undrain?group=..', '{');
    await send(ADMIN, '/store/backup?group=other');
    await send(GROUP, '/groups/orders/drain', '{"hosts":["a"]}');
    await send(GROUP, '/groups/orders/drain', '{"processIds":["a"],"checkOnly":true}');
    await send(GROUP, REBALANCE, '{}');
    await send(READ, '/groups/orders/drain', '{"processIds":["a"],"checkOnly":true}');
    await send(`${ADMIN}x`, REBALANCE, '{}');
    await send('', `/groups/${'g'.repeat(300)}/rebalance`, '{}');
    for (const token of [ADMIN, READ, '']) await send(token, '/groups/orders/state');
    expect(logged()).to.deep.equal([
      'info /127.0.0.1 admin POST /groups/{groupId}/rebalance orders 200',
      'info /127.0.0.1 admin POST /groups/{groupId}/drain orders 400',
      'info /127.0.0.1 admin POST /groups/undrain .. 400',
      'info /127.0.0.1 admin GET /store/backup 409',
      'info /127.0.0.1 group POST /groups/{groupId}/drain orders 409 lastProcess',
      'warn /127.0.0.1 group POST /groups/{groupId}/rebalance orders 401',
      'warn /127.0.0.1 read-only POST /groups/{groupId}/drain orders 403 readOnly',
      'warn /127.0.0.1 none POST /groups/{groupId}/rebalance orders 401',
      `warn /127.0.0.1 none POST /groups/{groupId}/rebalance ${'g'.repeat(256)} 401`,
    ]);
  });

  it('has the code of an error that a route returns or relays, if there is one', async () => {
    const responses = [
      { status: 409, body: '{"safe":false,"error":"No","code":"suspended"}' },
      { status: 400, body: Buffer.from('{"error":"No","code":"ambiguousProcess"}') },
      { status: 503, body: '{"safe":false}' },
      { status: 500, body: 'not JSON' },
      { status: 200, body: '{"code":"other"}' },
    ];
    await open({
      apiRoutes: responses.map((response, index) => ({
        path: [`r${index}`],
        description: 'returns a fixed response',
        scope: THIS_INSTANCE,
        handle: () => ({ ...json({}), ...response }),
      })),
    });
    for (const index of responses.keys()) await send(ADMIN, `/r${index}`);
    expect(logged()).to.deep.equal([
      'info /127.0.0.1 admin GET /r0 409 suspended',
      'info /127.0.0.1 admin GET /r1 400 ambiguousProcess',
      'info /127.0.0.1 admin GET /r2 503',
      'info /127.0.0.1 admin GET /r3 500',
      'info /127.0.0.1 admin GET /r4 200',
    ]);
  });

  it('limits refusals for each kind of token, but never the requests that are allowed', async () => {
    await open();
    for (const token of ['', ADMIN])
      await Promise.all(Array.from({ length: 23 }, () => send(token, REBALANCE, '{}')));
    await send(READ, REBALANCE, '{}');
    expect([log.texts('warn').length, log.texts('info').length]).to.deep.equal([21, 23]);
    await clock.advance(10_000);
    await send('', REBALANCE, '{}');
    expect(log.lines.at(-1)?.fields).to.include({ tokenKind: 'none', suppressed: 3 });
  });

  it('has the outcome of a request whose caller has left, on a port without tokens', async () => {
    const caller = new AbortController();
    await open({
      tokens: undefined,
      apiRoutes: [
        {
          path: ['slow'],
          description: 'ends after its caller has left',
          scope: THIS_INSTANCE,
          async handle({ signal }) {
            caller.abort();
            await once(signal, 'abort');
            return json({});
          },
        },
      ],
    });
    await send(ADMIN, '/slow', undefined, caller.signal).catch(() => undefined);
    await waitFor('the line', () => log.lines.length > 0);
    expect(logged()).to.deep.equal(['info /127.0.0.1 none GET /slow 200']);
  });
});
