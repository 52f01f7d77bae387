import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Group } from '../../machines/model/group.ts';
import type { OffsetsDigest } from '../../machines/model/known-topics.ts';
import { UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import { summarizeCommits } from '../../src/gateway/group-commits.ts';
import { formatHostPort, type HostPort } from '../../src/lib/host-port.ts';
import { extended } from '../support/extended.ts';
import { FakeIo } from '../support/fake-io.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import { CHANGELOG, GROUP, runCountingGroup } from '../support/gateway/counting-group.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { waitFor } from '../support/wait-for.ts';

const LOST = 'A changelog was deleted';

for (const store of ['level', 'kafka']) extended(() => describeStore(store), store === 'kafka');

function describeStore(store: string): void {
  describe(`the known topics of a group, with store=${store} and the last release`, () => {
    let folder: string;
    let deployment: FakeDeployment;

    before(function () {
      skipWithoutRelease(this);
      return releasedMainFile();
    });
    beforeEach(async () => {
      folder = await mkdtemp(join(tmpdir(), 'headgate-'));
      deployment = await FakeDeployment.open({
        store,
        'data.dir': folder,
        'group.streams.initial.rebalance.delay.ms': '0',
      });
    });
    afterEach(async () => {
      await deployment.close();
      await rm(folder, { recursive: true });
    });

    async function withRelease(work: (address: HostPort) => Promise<void>): Promise<void> {
      const flags = Object.entries(deployment.settings).map((entry) => `--set=${entry.join('=')}`);
      const args = ['serve', '--port=0', '--admin-port=off', ...flags];
      const released = new HeadgateProcess(args, [], await releasedMainFile());
      try {
        await work(await released.ready());
      } finally {
        await released.kill('SIGTERM');
      }
    }

    /** Starts this build, runs the group once for each list of inputs, and returns the group before and after. */
    async function upgrade(...versions: string[][]): Promise<{ loaded?: Group; stopped?: Group }> {
      const { coordinator, address, stop } = await deployment.start();
      await deployment.balanced(1);
      const read = () => coordinator.view(GROUP)?.group;
      const loaded = read();
      for (const inputs of versions) {
        expect(await runCountingGroup(address, inputs)).to.equal('ran');
        await waitFor('the stop', async () => read()?.knownTopics.offsetsAtStop ?? undefined);
      }
      const stopped = read();
      await stop();
      return { ...(loaded && { loaded }), ...(stopped && { stopped }) };
    }

    async function expectToNoticeALoss(): Promise<void> {
      deployment.cluster.topics.delete(CHANGELOG);
      expect(await runCountingGroup((await deployment.start()).address)).to.contain(LOST);
    }

    async function groups(address: HostPort, line: string): Promise<string> {
      const io = new FakeIo();
      const args = ['groups', ...line.split(' '), `--bootstrap=${formatHostPort(address)}`];
      expect(await io.run(...args), io.errors).to.equal(0);
      return io.output;
    }

    async function reset(address: HostPort): Promise<void> {
      await groups(address, `reset-offsets ${GROUP} --all-input-topics --to-earliest --execute`);
      deployment.cluster.topics.delete(CHANGELOG);
    }

    const run = async (address: HostPort) =>
      void expect(await runCountingGroup(address)).to.equal('ran');

    it('are kept by the release, also when it changes the group', async () => {
      deployment.cluster.setTopic('more', 2);
      const { stopped } = await upgrade(['in', 'more'], ['in']);
      expect(stopped?.knownTopics.rejoinedAtMs).to.be.above(0);
      expect(stopped?.previousTopology?.subtopologies[0]?.sourceTopics).to.include('more');
      expect(stopped?.knownTopics.topics.map(({ name }) => name)).to.have.members([
        'in',
        CHANGELOG,
      ]);
      await withRelease(async (address) => {
        expect(await groups(address, `describe ${GROUP} --json`)).to.contain(CHANGELOG);
      });
      expect((await upgrade()).loaded).to.deep.equal(stopped);
      await withRelease(run);
      const { loaded } = await upgrade();
      expect(loaded?.groupEpoch).to.be.above(stopped?.groupEpoch ?? Infinity);
      expect(loaded?.knownTopics.topics).to.deep.equal(stopped?.knownTopics.topics);
      expect(loaded?.previousTopology).to.deep.equal(stopped?.previousTopology);
    });

    it('protect a group that the release has stopped, whose digests this build computes too', async () => {
      const { cluster } = deployment;
      const offsets = {
        unread: [0n, 0n],
        wide: Array.from({ length: 12 }, (_, partition) => BigInt(partition) << 52n),
      };
      const commits = new Map([['in', new Map([[0, { offset: 5n, isOwn: true }]])]]);
      for (const [name, values] of Object.entries(offsets)) {
        cluster.setTopic(name, values.length);
        for (const [partition, offset] of [...values.entries()].reverse()) {
          cluster.group(GROUP).offsets.set(offsetKey(name, partition), offset);
          commits.getOrInsert(name, new Map()).set(partition, { offset, isOwn: false });
        }
      }
      await withRelease(async (address) => {
        await run(address);
        await waitFor('the placeholder to leave', () => cluster.group(GROUP).members.length === 0);
      });
      const { loaded } = await upgrade();
      const digestsOf = (topics?: readonly OffsetsDigest[] | null) =>
        topics?.map(({ name, digest }) => [name, digest]);
      expect(digestsOf(loaded?.knownTopics.offsetsAtStop)).to.deep.equal(
        digestsOf(summarizeCommits(commits, { topic: () => undefined })),
      );
      await expectToNoticeALoss();
    });

    it('keep a loss that the release has noticed in a group of its own', async () => {
      await withRelease(async (address) => {
        await run(address);
        deployment.cluster.topics.delete(CHANGELOG);
        expect(await runCountingGroup(address)).to.contain(LOST);
      });
      await expectToNoticeALoss();
    });

    it('show a loss to the release', async () => {
      await upgrade(['in']);
      deployment.cluster.topics.delete(CHANGELOG);
      await withRelease(async (address) => {
        expect(await runCountingGroup(address)).to.contain(LOST);
      });
    });

    it('stop nothing after a reset and a start under the release', async () => {
      await upgrade(['in']);
      await withRelease(async (address) => {
        await reset(address);
        await run(address);
      });
      await upgrade(['in']);
      await expectToNoticeALoss();
    });

    it('stop nothing after a reset under the release without a start', async () => {
      const { stopped } = await upgrade(['in']);
      await withRelease(reset);
      const { loaded } = await upgrade(['in']);
      const topics = stopped?.knownTopics.topics.map((topic) =>
        topic.name === CHANGELOG ? { ...topic, topicId: UNKNOWN_TOPIC_ID } : topic,
      );
      expect(loaded?.knownTopics).to.deep.equal({
        ...stopped?.knownTopics,
        topics,
        offsetsAtStop: stopped?.knownTopics.offsetsAtStop?.map(
          ({ partitions: _, ...stop }) => stop,
        ),
        rejoinedAtMs: null,
      });
      await expectToNoticeALoss();
    });
  });
}
