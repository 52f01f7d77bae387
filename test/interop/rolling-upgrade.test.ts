import { expect } from 'chai';
import { extendedSuite } from '../support/extended.ts';
import { FailoverRig } from '../support/ha/failover-rig.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../support/ha/instance-set.ts';
import { type KafkaCluster, startKafkaCluster } from '../support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { skipWithoutRelease } from '../support/released-build.ts';
import { waitFor } from '../support/wait-for.ts';

const GROUP_ID = 'counts';
const [FIRST, SECOND] = INSTANCE_HOSTS;
/** The instance that has run the longest leads the instance group, so both releases get a turn. */
const STEPS = [
  [SECOND, 'start'],
  [FIRST, 'start'],
  [FIRST, 'startReleased'],
  [SECOND, 'startReleased'],
] as const;

extendedSuite('a rolling upgrade and a rollback, with default settings', () => {
  let cluster: KafkaCluster | undefined;
  let rig: FailoverRig | undefined;
  let instances: InstanceSet | undefined;

  before(function () {
    skipWithoutRelease(this);
    requireKafka(this);
    requireTools(this, 'haproxy');
  });
  afterEach(function () {
    if (this.currentTest?.isFailed()) console.log(instances?.log.join('\n'), rig?.log);
  });
  after(async () => {
    await rig?.stop();
    await instances?.destroy();
    await cluster?.stop();
  });

  it('leave the members and the output of an exactly-once application intact', async () => {
    cluster = await startKafkaCluster(KAFKA_VERSION, {}, { brokerCount: 1 });
    rig = new FailoverRig(cluster);
    const flags = ['--upstream', cluster.bootstrap];
    instances = await InstanceSet.create({ flags, hasBalancer: true });
    for (const host of [FIRST, SECOND]) await instances.startReleased(host);
    await instances.settled();
    const workload = await rig.startWorkload(GROUP_ID, instances.bootstrap, {});
    const stableGroup = () =>
      waitFor('a stable group', async () => {
        const request = { groupIds: [GROUP_ID] };
        const response = await rig?.request('StreamsGroupDescribe', request, instances?.bootstrap);
        const [group] = response?.groups ?? [];
        if (group?.groupState !== 'Stable') return undefined;
        return group.members.map(({ memberId, memberEpoch }) => ({ memberId, memberEpoch }));
      });
    const members = await stableGroup();

    for (const [host, start] of STEPS) {
      expect(await instances.stop(host, 'SIGTERM')).to.equal(0);
      await instances[start](host);
      await instances.settled();
      await workload.catchUp();
      expect(await stableGroup(), `after ${start} on ${host}`).to.deep.equal(members);
    }
    const { actual, expected } = await workload.finish();
    expect(actual).to.deep.equal(expected);
    expect(instances.warnings).to.deep.equal([]);
  });
});
