import { expect } from 'chai';
import {
  BrokerRetention,
  type BrokerRetentionDependencies,
} from '../../src/gateway/broker-retention.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { ManualClock } from '../support/manual-clock.ts';

const MINUTE_MS = 60_000;

describe('BrokerRetention', () => {
  let clock: ManualClock;
  let retention: BrokerRetention;
  /** Each broker's value of the config, or `down` or `denied`. */
  let answers: readonly (string | null)[];

  beforeEach(() => {
    clock = new ManualClock();
    async function node(nodeId: number) {
      const value = answers[nodeId];
      if (value === 'down') throw new Error('The broker is down');
      const result =
        value === 'denied'
          ? { errorCode: ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED, configs: [] }
          : {
              errorCode: ERROR_CODES.NONE,
              configs: [{ name: 'offsets.retention.minutes', value }],
            };
      return { request: async () => ({ results: [result] }) };
    }
    const deps = { pool: { node }, clusterMap: { aliveIds: [0, 1, 2] }, clock };
    retention = new BrokerRetention(deps as unknown as BrokerRetentionDependencies);
  });

  async function refresh(delayMs: number, ...given: typeof answers) {
    answers = given;
    clock.pause(delayMs);
    await retention.refresh();
    return [retention.retentionMs, retention.isDenied];
  }

  it('takes the shortest retention of the brokers that answer', async () => {
    expect(await refresh(0, '30', 'down', '20')).to.deep.equal([20 * MINUTE_MS, false]);
  });

  it('ignores values that are no retention', async () => {
    expect(await refresh(0, null, 'long', '0')).to.deep.equal([undefined, false]);
  });

  it('asks once a minute, but again at once if no broker has answered', async () => {
    expect(await refresh(0, 'down', 'down', 'down')).to.deep.equal([undefined, false]);
    expect(await refresh(0, '5', '5', '5')).to.deep.equal([5 * MINUTE_MS, false]);
    expect(await refresh(MINUTE_MS - 1, '9', '9', '9')).to.deep.equal([5 * MINUTE_MS, false]);
    expect(await refresh(1, '9', '9', '9')).to.deep.equal([9 * MINUTE_MS, false]);
  });

  it('reports a missing right while it lasts, and keeps the last retention', async () => {
    await refresh(0, '5', '5', '5');
    expect(await refresh(MINUTE_MS, 'denied', 'denied', 'down')).to.deep.equal([
      5 * MINUTE_MS,
      true,
    ]);
    expect(await refresh(MINUTE_MS, '5', '5', '5')).to.deep.equal([5 * MINUTE_MS, false]);
  });
});
