import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { sourceSubtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';

const INCORRECTLY_PARTITIONED_TOPICS = 2;
const MISSING_INTERNAL_TOPICS = 3;

describe('a gateway process whose cluster changes, with default settings', function () {
  this.timeout(60_000);
  let folder: string;
  let cluster: FakeCluster;

  function serve(): HeadgateProcess {
    const upstream = `127.0.0.1:${cluster.broker(1).port}`;
    return HeadgateProcess.serveWithDefaults(folder, '--upstream', upstream, '--fail-fast');
  }

  async function startAndStop(): Promise<void> {
    const headgate = serve();
    await headgate.ready();
    await headgate.kill('SIGTERM');
  }

  function moveToOtherCluster(nodeId: number): void {
    cluster.broker(nodeId).on('Metadata', () => ({ brokers: cluster.nodes(), clusterId: 'other' }));
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'headgate-'));
    cluster = await FakeCluster.open(systemClock, 3);
  });

  afterEach(async () => {
    await HeadgateProcess.killAll();
    await cluster.stop();
    await rm(folder, { recursive: true, force: true });
  });

  it('restarts through a stored broker of its own cluster while the bootstrap broker is down', async () => {
    await startAndStop();
    await cluster.broker(1).stop();
    moveToOtherCluster(2);
    await startAndStop();
  });

  it('does not start if the bootstrap broker belongs to another cluster', async () => {
    await startAndStop();
    moveToOtherCluster(1);
    const headgate = serve();
    await headgate.waitForLine(headgate.err, /it belongs to cluster fake-cluster/);
    expect(await headgate.exited).not.to.equal(0);
  });

  it('reports a changelog as missing if it was deleted just before the join', async () => {
    cluster.setTopic('in', 3);
    cluster.setTopic('changelog', 2);
    const address = await serve().ready();
    const stateful = topology(
      sourceSubtopology('0', { stateChangelogTopics: [topicInfo('changelog')] }),
    );
    const statusesOfJoin = async () => {
      const member = await ScriptedMember.connect({ ...address, groupId: 'g', topology: stateful });
      const { status } = await member.join().finally(() => member.close());
      return status?.map(({ statusCode }) => statusCode);
    };
    expect(await statusesOfJoin()).to.include(INCORRECTLY_PARTITIONED_TOPICS);
    cluster.topics.delete('changelog');
    expect(await statusesOfJoin())
      .to.include(MISSING_INTERNAL_TOPICS)
      .and.not.include(INCORRECTLY_PARTITIONED_TOPICS);
  });
});
