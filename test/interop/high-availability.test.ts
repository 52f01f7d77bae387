import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { extended } from '../support/extended.ts';
import { FailoverRig, LONG_TRANSACTIONS } from '../support/ha/failover-rig.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../support/ha/instance-set.ts';
import { type KafkaCluster, startKafkaCluster } from '../support/kafka/cluster.ts';
import type { CountingWorkload } from '../support/kafka/counting-workload.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { waitForLag } from '../support/kafka/lag-api.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  STORE_ACLS,
  startSecureCluster,
} from '../support/kafka/secure-cluster.ts';
import { requireKafka, skipOrFail } from '../support/prerequisites.ts';
import { waitFor } from '../support/wait-for.ts';

const GROUP_ID = 'counts';
const THREADS = 2;
const TASKS = 6;
const STABLE_TIMEOUT_MS = 90_000;
/** Longer than `group.streams.heartbeat.interval.ms`. */
const HEARTBEAT_WAIT_MS = 5_500;

describe('an exactly-once application on three instances and three brokers', function () {
  this.timeout(300_000);
  let cluster: KafkaCluster;
  let rig: FailoverRig;
  let instances: InstanceSet;
  let workload: CountingWorkload;

  async function deployPlain({ hasBalancer }: { hasBalancer: boolean }): Promise<void> {
    cluster = await startKafkaCluster('3.9.2');
    rig = new FailoverRig(cluster);
    instances = await rig.startInstances({ flags: ['--upstream', cluster.bootstrap], hasBalancer });
  }

  /** The peer port uses TLS because the listeners do. */
  async function deploySecure(): Promise<void> {
    const secure = await startSecureCluster(KAFKA_VERSION, {}, 3);
    cluster = secure;
    await secure.addAcls('headgate', [...GATEWAY_ACLS, ...STORE_ACLS]);
    await secure.addAcls('alice', applicationAcls(GROUP_ID, []));
    // The tool that reads the output looks up a group of its own.
    await secure.addAcls('alice', [['READ', 'GROUP', 'console-consumer-*']]);
    rig = new FailoverRig(cluster, {
      bootstrap: secure.secureBootstrap,
      clientConfig: secure.clientConfig('alice'),
    });
    const flags = [...secure.gatewayFlags, '--set', 'ha.peer.secret=a-secret-for-this-test'];
    instances = await rig.startInstances({ flags, hasBalancer: true });
  }

  /** Runs the scenarios in sequence on one deployment, and then checks the whole output. */
  function describeDeployment(
    title: string,
    deploy: () => Promise<void>,
    config: Readonly<Record<string, number>>,
    scenarios: () => void,
  ): void {
    describe(title, () => {
      before(async () => {
        try {
          await deploy();
          workload = await rig.startWorkload(GROUP_ID, instances.bootstrap, {
            ...config,
            'num.stream.threads': THREADS,
          });
        } catch (error) {
          console.log(rig?.log);
          throw error;
        }
      });
      afterEach(function () {
        if (this.currentTest?.isFailed()) console.log(rig.log);
      });
      after(async () => {
        await rig?.stop();
        await cluster?.stop();
      });
      scenarios();
      it('has counted every record exactly once', async () => {
        const { actual, expected } = await workload.finish();
        expect(actual).to.deep.equal(expected);
      });
    });
  }

  /** Waits until the group is stable, and returns its epochs and assignments. */
  function stableGroup() {
    return waitFor(
      'a stable group',
      async () => {
        await instances.settled();
        const {
          groups: [group],
        } = await rig.request(
          'StreamsGroupDescribe',
          { groupIds: [GROUP_ID] },
          instances.bootstrap,
        );
        if (group?.groupState !== 'Stable' || group.members.length !== THREADS) return undefined;
        const members = group.members.map(({ memberId, memberEpoch, assignment }) => [
          memberId,
          { memberEpoch, assignment },
        ]);
        return { groupEpoch: group.groupEpoch, members: Object.fromEntries(members) };
      },
      { timeoutMs: STABLE_TIMEOUT_MS },
    );
  }

  /** Also checks that neither the coordinator nor the application sees a rebalance. */
  const withoutRebalance = (scenario: () => Promise<void>) => async () => {
    const before = await stableGroup();
    await workload.catchUp();
    const logStart = workload.log.length;
    await scenario();
    await sleep(HEARTBEAT_WAIT_MS);
    expect(await stableGroup()).to.deep.equal(before);
    expect(
      workload.log.slice(logStart).filter((line) => line.includes('REBALANCING')),
    ).to.deep.equal([]);
  };

  /** Checks that each running instance returns the lag of every task, from a later sample. */
  async function expectLagSince(sinceMs: number): Promise<void> {
    for (const host of instances.hosts) {
      const { tasks } = await waitForLag(
        instances.adminAddress(host),
        GROUP_ID,
        'a new sample',
        ({ measuredAtMs, total }) => (measuredAtMs ?? 0) > sinceMs && total.records !== null,
      );
      expect(tasks).to.have.length(TASKS);
      expect(tasks.filter(({ progress }) => progress === 'stalled')).to.deep.equal([]);
    }
  }

  async function killOwner(): Promise<void> {
    const { owner } = await instances.locate(GROUP_ID);
    await instances.stop(owner, 'SIGKILL');
    const killedAtMs = Date.now();
    await workload.catchUp();
    await expectLagSince(killedAtMs);
    await instances.start(owner);
    await instances.settled();
  }

  async function freezeOwner(): Promise<void> {
    const { owner } = await instances.locate(GROUP_ID);
    instances.freeze(owner);
    await workload.catchUp();
    instances.resume(owner);
    await instances.settled();
    await workload.catchUp();
  }

  async function rollInstances(): Promise<void> {
    for (const host of INSTANCE_HOSTS) {
      expect(await instances.stop(host, 'SIGTERM')).to.equal(0);
      await instances.start(host);
      await instances.settled();
    }
    await workload.catchUp();
  }

  async function replaceInstances(): Promise<void> {
    await Promise.all(INSTANCE_HOSTS.map((host) => instances.stop(host, 'SIGKILL')));
    await instances.start(...INSTANCE_HOSTS);
    await workload.catchUp();
  }

  /** A stable group writes no state, so the owner is stopped too. Its successor must read and write. */
  async function killStateLeader(): Promise<void> {
    const { shard, owner } = await instances.locate(GROUP_ID);
    const { topics } = await rig.request('Metadata', { topics: [{ name: 'headgate-state' }] });
    const partition = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === shard);
    if (partition === undefined) throw new Error(`The state topic has no partition ${shard}`);
    await cluster.kill(partition.leaderId);
    expect(await instances.stop(owner, 'SIGTERM')).to.equal(0);
    await instances.settled();
    await workload.catchUp();
  }

  before(function () {
    requireKafka(this);
    skipOrFail(this, haproxySkipReason());
  });

  describeDeployment(
    'behind HAProxy, with default settings',
    () => deployPlain({ hasBalancer: true }),
    {},
    () => {
      it('does not rebalance when all instances are rolled', withoutRebalance(rollInstances));
      it('continues, and has a lag, after the owner is killed', killOwner);
      it('continues while the owner is frozen and after it resumes', freezeOwner);
      extended(() => {
        it('continues after all instances are replaced with empty disks', replaceInstances);
        it('continues after the leader of its state partition is killed', killStateLeader);
      });
    },
  );

  extended(() => {
    describeDeployment(
      'on a secured cluster with minimal ACLs, with a long transaction timeout',
      deploySecure,
      LONG_TRANSACTIONS,
      () => {
        it('does not rebalance when the owner is killed', withoutRebalance(killOwner));
        it(
          'does not rebalance when the owner is frozen and resumed',
          withoutRebalance(freezeOwner),
        );
        it(
          'does not rebalance when all instances are replaced with empty disks',
          withoutRebalance(replaceInstances),
        );
      },
    );

    describeDeployment(
      'without a load balancer, with a long transaction timeout',
      () => deployPlain({ hasBalancer: false }),
      LONG_TRANSACTIONS,
      () => {
        it('does not rebalance when the owner is killed', withoutRebalance(killOwner));
        it('does not rebalance when all instances are rolled', withoutRebalance(rollInstances));
      },
    );
  });
});
