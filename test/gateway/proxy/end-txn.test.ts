import { expect } from 'chai';
import { systemClock } from '../../../src/lib/clock.ts';
import { apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { lengthPrefix } from '../../../src/wire/frame.ts';
import { encodeRequestFrame, encodeResponseFrame } from '../../../src/wire/headers.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../../support/fake-kafka/fake-security.ts';
import { withGatewayApp } from '../../support/gateway/gateway-app.ts';
import { openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { plainLogin } from '../../support/security/plain-login.ts';
import type { WireClient } from '../../support/server/wire-client.ts';

const { INVALID_TXN_STATE, UNKNOWN_SERVER_ERROR, PRODUCER_FENCED } = ERROR_CODES;
const ABORT_ERRORS: readonly number[] = [INVALID_TXN_STATE, UNKNOWN_SERVER_ERROR];
const PROCESS_ID = '0b5c1f0e-6a52-4c1d-9d3e-7f2a8b4c6d10';
const CORRELATION_ID = 7;
const COMMIT = {
  version: 5,
  clientId: 'orders-1-StreamThread-12-producer' as string | null,
  transactionalId: `orders-${PROCESS_ID}-12`,
  committed: true,
};

/** Returns a response frame without its length prefix. */
function responseOf(errorCode: number, version = COMMIT.version): Buffer {
  const body = { throttleTimeMs: 3, errorCode, producerId: 9n, producerEpoch: 4 };
  return encodeResponseFrame('EndTxn', version, CORRELATION_ID, body).subarray(4);
}

/** Returns what the client receives if the broker sends `response`. */
async function exchange(
  cluster: FakeCluster,
  client: WireClient,
  response: Buffer,
  changes: Partial<typeof COMMIT> = {},
): Promise<Buffer | undefined> {
  cluster.broker(1).onFrame(apis.EndTxn.key, ({ frame }) => {
    const correlationId = Buffer.from(frame.subarray(4, 8));
    return [lengthPrefix(response.length), correlationId, response.subarray(4)];
  });
  const { version, clientId, ...body } = { ...COMMIT, ...changes };
  const header = { correlationId: CORRELATION_ID, clientId };
  client.write(encodeRequestFrame('EndTxn', version, header, body));
  return (await client.take(1))[0];
}

describe('EndTxn through a gateway', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let client: WireClient;
  const send = (response: Buffer, changes?: Partial<typeof COMMIT>) =>
    exchange(cluster, client, response, changes);
  const warnings = () =>
    running.log.lines.filter(({ level }) => level === 'warn').map(({ fields }) => fields);

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock);
    running = await openGateway(cluster, clock);
    client = await running.client(1);
  });
  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  for (let version = 2; version <= apis.EndTxn.maxVersion; version++) {
    it(`fences a stream thread whose commit meets an abort, in version ${version}`, async () => {
      for (client of [await running.client(1), await running.client('bootstrap')])
        for (const code of ABORT_ERRORS)
          expect(await send(responseOf(code, version), { version })).to.deep.equal(
            responseOf(PRODUCER_FENCED, version),
          );
    });
  }

  it('passes on every other result of a commit', async () => {
    for (const code of Object.values(ERROR_CODES).filter((code) => !ABORT_ERRORS.includes(code)))
      expect(await send(responseOf(code))).to.deep.equal(responseOf(code));
    expect(warnings()).to.deep.equal([]);
  });

  const others: Record<string, Partial<typeof COMMIT>> = {
    'an abort': { committed: false },
    'version 0, which lacks PRODUCER_FENCED': { version: 0 },
    'version 1, which lacks PRODUCER_FENCED': { version: 1 },
    'another client id': { clientId: 'producer-1' },
    'a null client id': { clientId: null },
    "a client id that only starts like a thread's": { clientId: `${COMMIT.clientId}-audit` },
    'a transactional id without a process id': { transactionalId: 'orders-12' },
    'a transactional id without a thread number': { transactionalId: `orders-${PROCESS_ID}` },
    "a transactional id that only starts like a thread's": {
      transactionalId: `${COMMIT.transactionalId}-audit`,
    },
  };
  for (const [name, changes] of Object.entries(others)) {
    it(`passes on the broker's bytes for ${name}`, async () => {
      for (const code of ABORT_ERRORS) {
        const response = responseOf(code, changes.version);
        expect(await send(response, changes)).to.deep.equal(response);
      }
      expect(warnings()).to.deep.equal([]);
    });
  }

  it("closes a stream thread's connection after a truncated response, and no other", async () => {
    const truncated = responseOf(INVALID_TXN_STATE).subarray(0, 10);
    expect(await send(truncated, { clientId: 'producer-1' })).to.deep.equal(truncated);
    expect(await send(truncated)).to.equal(undefined);
    expect(running.log.texts('error')).to.deep.equal([]);
  });

  it("logs the broker's error at most once in 10 s", async () => {
    for (const _ of [1, 2, 3]) await send(responseOf(INVALID_TXN_STATE));
    await clock.advance(10_000);
    await send(responseOf(UNKNOWN_SERVER_ERROR));
    const { clientId, transactionalId } = COMMIT;
    expect(warnings().filter((fields) => 'transactionalId' in fields)).to.deep.equal([
      { clientId, transactionalId, brokerError: 'INVALID_TXN_STATE' },
      { clientId, transactionalId, brokerError: 'UNKNOWN_SERVER_ERROR', suppressed: 2 },
    ]);
  });
});

describe('EndTxn through a gateway with SASL', () => {
  it('fences a stream thread whose commit meets an abort', async () => {
    const cluster = await FakeCluster.open(systemClock);
    new FakeSecurity(cluster);
    const response = await withGatewayApp(cluster, SASL_GATEWAY_SETTINGS, async (client) => {
      await plainLogin(client, 'alice');
      return exchange(cluster, client, responseOf(INVALID_TXN_STATE));
    }).finally(() => cluster.stop());
    expect(response).to.deep.equal(responseOf(PRODUCER_FENCED));
  });
});
