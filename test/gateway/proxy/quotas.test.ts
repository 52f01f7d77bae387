import { expect } from 'chai';
import type { ApiName, RequestInput } from '../../../src/wire/apis.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { commitRequest } from '../commits.ts';

const GROUP = { resourceType: 32, resourceName: 'g' };
const configs = [
  { name: 'streams.num.standby.replicas', value: '1' },
  { name: 'consumer.session.timeout.ms', value: '50000' },
];
const BROKER = { resourceType: 4, resourceName: '1' };
const REBUILT_REQUESTS: readonly (readonly [ApiName, number, RequestInput<ApiName>])[] = [
  ['OffsetCommit', 9, commitRequest([0])],
  ['TxnOffsetCommit', 5, commitRequest([0])],
  ['OffsetFetch', 7, { groupId: 'g' }],
  ['OffsetFetch', 9, { groups: [{ groupId: 'g' }] }],
  ['OffsetDelete', 0, commitRequest([0])],
  ['DescribeConfigs', 4, { resources: [GROUP] }],
  ['AlterConfigs', 2, { resources: [BROKER] }],
  ['IncrementalAlterConfigs', 1, { resources: [{ ...GROUP, configs }] }],
  ['ListConfigResources', 1, {}],
  ['ListGroups', 5, {}],
  ['DescribeGroups', 5, { groups: ['g', 'classic'] }],
  ['ConsumerGroupDescribe', 1, { groupIds: ['g', 'classic'] }],
  ['DeleteGroups', 2, { groupsNames: ['classic'] }],
];

describe('Client quotas through a gateway', () => {
  let fixture: GatewayFixture;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
  });

  afterEach(() => fixture.stop());

  for (const [name, version, body] of REBUILT_REQUESTS) {
    it(`${name} v${version} keeps the client id and the throttle time`, async () => {
      const clientIds = new Set<string>();
      fixture.cluster.broker(1).on(name, (_, { clientId }) => {
        clientIds.add(clientId);
        return { throttleTimeMs: 777 };
      });
      const client = await fixture.running.client(1);
      expect(await client.call(name, version, body)).to.include({ throttleTimeMs: 777 });
      expect([...clientIds]).to.deep.equal(['c']);
    });
  }

  for (const [name, version, body] of [
    ['ListGroups', 0, {}],
    ['OffsetCommit', 2, commitRequest([0])],
  ] as const) {
    it(`${name} v${version} omits the throttle time, for which it has no field`, async () => {
      fixture.cluster.broker(1).on(name, () => ({ throttleTimeMs: 777 }));
      const client = await fixture.running.client(1);
      expect(await client.call(name, version, body)).to.include({ throttleTimeMs: 0 });
    });
  }
});
