import { expect } from 'chai';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { decodeUpstreamResponse } from '../../../src/upstream/decode-response.ts';
import { Reader } from '../../../src/wire/reader.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { withDirectTag } from '../../support/gateway/direct-frames.ts';
import {
  FakeDeployment,
  groupOn,
  type TestInstance,
} from '../../support/gateway/fake-deployment.ts';
import { storeReport } from '../../support/machines/store-reports.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';

/** As many stores as a large application has, with names as long as a topic's. */
const NAMES = Array.from({ length: 200 }, (_, index) => `é${index}`.padEnd(249, 'x'));
/** A config value has at most 32,767 bytes, as does any string of Kafka's protocol. */
const LISTED = NAMES.slice(0, 100);
const MOVABLE_STORES_TAG = Buffer.of(0x8c, 0x4e);

describe('the movable stores in heartbeat responses', () => {
  let deployment: FakeDeployment;
  let owner: TestInstance;
  let relay: TestInstance;
  let client: WireClient;

  before(async () => {
    deployment = await FakeDeployment.open();
    [owner, relay] = [await deployment.start(), await deployment.start()];
    await deployment.balanced();
    client = await WireClient.connect(relay.address.port);
  });

  after(async () => {
    client.destroy();
    await deployment.close();
  });

  it("reach only the library's members while there are any, also through another instance", async () => {
    const groupId = groupOn(owner, 'stores');
    /** Joins, and returns the names in the field 9996 of the first successful response. */
    const join = async (memberId: string, hasLibrary: boolean): Promise<string | undefined> => {
      const frame = client.request('StreamsGroupHeartbeat', 1, {
        groupId,
        memberId,
        processId: memberId,
        memberEpoch: 0,
        rebalanceTimeoutMs: 60_000,
        topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }] },
        activeTasks: [],
        standbyTasks: [],
        warmupTasks: [],
        clientTags: storeReport(Object.fromEntries(NAMES.map((name) => [name, 'unlogged']))),
      });
      const response = await waitFor(`${memberId} to join`, async () => {
        client.write(hasLibrary ? withDirectTag(frame) : frame);
        const [received = expect.fail()] = await client.take(1);
        return (
          decodeUpstreamResponse('StreamsGroupHeartbeat', 1, received).errorCode === 0 && received
        );
      });
      const start = response.indexOf(MOVABLE_STORES_TAG);
      if (start < 0) return undefined;
      const reader = new Reader(response, start + MOVABLE_STORES_TAG.length);
      const size = reader.uvarint();
      return response.toString('utf8', reader.offset, reader.offset + size);
    };
    const config = (flag: string) =>
      new FakeIo().run(
        'groups',
        'config',
        groupId,
        flag,
        '--bootstrap-server',
        formatHostPort(owner.address),
      );

    expect(await join('first', true)).to.equal(undefined);
    expect(await config(`--set=streams.movable.stores=${LISTED.join(', ')}`)).to.equal(0);
    expect(await join('second', true)).to.equal(LISTED.join(','));
    expect(await join('plain', false)).to.equal(undefined);
    expect(await config('--set=streams.movable.stores=')).to.equal(0);
    expect(await join('third', true)).to.equal(undefined);
  });
});
