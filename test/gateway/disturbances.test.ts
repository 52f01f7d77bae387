import { expect } from 'chai';
import { Disturbances } from '../../src/gateway/disturbances.ts';
import { withBody } from '../../src/gateway/proxy/local-response.ts';
import { sleep } from '../../src/lib/clock.ts';
import type { Handler } from '../../src/server/dispatch.ts';
import { composePipeline } from '../../src/server/pipeline.ts';
import { type ApiName, apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { encodeResponseFrame } from '../../src/wire/headers.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { incoming } from '../support/server/incoming.ts';

const PERIOD_MS = 1_500;
const SLOW = 'Headgate was slow to answer a request of the group';

function open() {
  const clock = new ManualClock();
  const settings = {
    group: (groupId: string) =>
      groupId === 'default'
        ? { takeoverTimeoutMs: 0, defaultTakeoverTimeoutMs: 20_000 }
        : { takeoverTimeoutMs: groupId === 'plain' ? 0 : 4_000 },
  };
  const disturbances = new Disturbances(settings, clock);
  function send(api: ApiName, body: object, response: object = {}, delayMs = 0, version?: number) {
    const { key, maxVersion } = apis[api];
    const local: Handler = async ({ apiVersion }) => {
      await sleep(clock, delayMs);
      return encodeResponseFrame(api, apiVersion, 0, response as never);
    };
    const table = composePipeline({
      disturbances: disturbances.stage,
      local: () => [[key, local]],
    });
    const request = { ...incoming(version ?? maxVersion), apiKey: key };
    void table.get(key)?.(withBody(api, request, body as never));
  }
  return { clock, send, find: (groupId = 'g') => disturbances.find(groupId, PERIOD_MS) };
}

describe('Disturbances', () => {
  const requests: [ApiName, object, number?][] = [
    ['StreamsGroupHeartbeat', { groupId: 'g' }],
    ['StreamsGroupTopologyDescriptionUpdate', { groupId: 'g' }],
    ['OffsetCommit', { groupId: 'g' }],
    ['TxnOffsetCommit', { transactionalId: 't', groupId: 'g' }],
    ['OffsetFetch', { groups: [{ groupId: 'g' }] }],
    ['OffsetFetch', { groupId: 'g' }, 7],
  ];
  it('watches a group that may have the default takeover timeout', async () => {
    const { clock, send, find } = open();
    send('TxnOffsetCommit', { transactionalId: 't', groupId: 'default' }, {}, 9_000);
    await clock.advance(1_000);
    expect(find('default')).to.equal(SLOW);
  });

  for (const [api, body, version] of requests) {
    it(`reports ${api} ${version ?? ''} from 1 s without an answer until a period after it`, async () => {
      const { clock, send, find } = open();
      send(api, body, {}, 9_000, version);
      const found = [];
      for (const ms of [999, 1, 8_000, PERIOD_MS, 1]) {
        await clock.advance(ms);
        found.push(find());
        expect(find('other')).to.equal(undefined);
      }
      expect(found).to.deep.equal([undefined, SLOW, SLOW, SLOW, undefined]);
    });
  }

  it('ignores prompt answers, and groups without a takeover timeout', async () => {
    const { clock, send, find } = open();
    send('OffsetCommit', { groupId: 'g' }, {}, 900);
    send('OffsetCommit', { groupId: 'plain' }, {}, 9_000);
    await clock.advance(1_200);
    expect([find(), find('plain')]).to.deep.equal([undefined, undefined]);
  });

  it('reports a throttle for as long as the client waits, even if a shorter disturbance follows', async () => {
    const { clock, send, find } = open();
    send('OffsetCommit', { groupId: 'g' }, { throttleTimeMs: 8_000 });
    send('OffsetCommit', { groupId: 'g' }, {}, 1_000);
    await clock.advance(8_000 + PERIOD_MS);
    expect(find()).to.equal('a broker throttled the group');
    await clock.advance(1);
    expect(find()).to.equal(undefined);
  });

  const errorCode = ERROR_CODES.NOT_COORDINATOR;
  const lookups: [ApiName, object, object][] = [
    ['StreamsGroupHeartbeat', { groupId: 'g' }, { errorCode }],
    ['OffsetCommit', { groupId: 'g' }, { topics: [{ partitions: [{ errorCode }] }] }],
    ['OffsetFetch', { groups: [{ groupId: 'g' }] }, { groups: [{ groupId: 'g', errorCode }] }],
  ];
  for (const [api, body, response] of lookups) {
    it(`reports a response to ${api} that makes the client look up its coordinator`, async () => {
      const { clock, send, find } = open();
      send(api, body, response);
      await clock.advance(1);
      expect(find()).to.equal('a member had to look up its coordinator');
    });
  }
});
