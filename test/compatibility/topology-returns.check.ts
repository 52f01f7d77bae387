import { writeFile } from 'node:fs/promises';
import { expect } from 'chai';
import { toWire } from '../../src/description/wire-format.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { extended } from '../support/extended.ts';
import { LAST_RELEASE, releasedBuild, skipWithoutRelease } from '../support/released-build.ts';
import { waitFor } from '../support/wait-for.ts';
import { counting } from '../topology-view/samples.ts';
import { Build, SERVER_WAIT, type Server, type Settings } from './build.ts';
import { InProcessBuild } from './in-process-build.ts';
import { withDeployment } from './scenario.ts';
import { KAFKA_STORE, withGateway } from './stored-data.ts';

const CURRENT = new InProcessBuild();
const SETTINGS = { 'group.streams.assignment.interval.ms': 0 };
const PARTITIONS = [0, 1, 2, 3];
/** The source topic of each subtopology. The new version adds a pipeline. */
const SOURCES = { old: ['input'], new: ['input', 'added'] };
const { NONE } = ERROR_CODES;

type Version = keyof typeof SOURCES;
type Tasks = readonly { subtopologyId: string; partitions: readonly number[] }[];
type Member = { version: Version; topologyEpoch: number; memberEpoch: number; activeTasks: Tasks };
/** Runs a server of the build on the data that the previous server has left. */
type Serve = (build: Build, work: (server: Server) => Promise<void>) => Promise<void>;

const STORES: Record<string, (work: (serve: Serve) => Promise<void>) => Promise<void>> = {
  'a LevelDB store': (work) =>
    withDeployment('standalone', (settings) => work(serveWith(settings))),

  'a backup': (work) =>
    withDeployment('standalone', (settings, dataDir) => {
      let stage = 0;
      let backup: Buffer | undefined;
      return work(async (build, stageWork) => {
        const folder = `${dataDir}-${stage++}`;
        if (backup !== undefined) {
          await writeFile(`${folder}.backup`, backup);
          await build.run(['store', 'restore', `${folder}.backup`, folder]);
        }
        await serveWith({ ...settings, 'data.dir': folder })(build, async (server) => {
          await stageWork(server);
          backup = Buffer.from(await (await server.request('/store/backup')).arrayBuffer());
        });
      });
    }),

  'a Kafka store': (work) =>
    withGateway((settings, _, kafka) => {
      kafka.createTopic('added', PARTITIONS.length, {});
      return work(serveWith({ ...settings, ...KAFKA_STORE }));
    }),
};

function serveWith(settings: Settings): Serve {
  return (build, work) => build.serve({ ...settings, ...SETTINGS }, work);
}

/** A group whose members outlive the servers. They push their description whenever asked to. */
class Application {
  readonly #groupId: string;
  readonly #members = new Map<string, Member>();
  #server: Server | undefined;

  constructor(groupId: string) {
    this.#groupId = groupId;
  }

  get #client() {
    return this.#server?.client ?? expect.fail('No server is running');
  }

  /** Checks that the server has loaded what `previous` describes, and that heartbeats keep it. */
  async resume(server: Server, previous?: unknown): Promise<void> {
    this.#server = server;
    if (previous === undefined) return;
    expect(await this.describe(), this.#groupId).to.deep.equal(previous);
    await this.settle();
    expect(await this.describe(), this.#groupId).to.deep.equal(previous);
  }

  async join(memberId: string, version: Version, topologyEpoch: number) {
    const subtopologies = SOURCES[version].map((topic, index) => ({
      subtopologyId: `${index}`,
      sourceTopics: [topic],
    }));
    const topology = { epoch: topologyEpoch, subtopologies };
    const member = { version, topologyEpoch, memberEpoch: 0, activeTasks: [] };
    const fields = { topology, processId: memberId, rebalanceTimeoutMs: 600_000 };
    await this.#heartbeat(memberId, member, fields);
    await this.settle();
  }

  async leave(memberId: string): Promise<void> {
    const request = { groupId: this.#groupId, memberId, memberEpoch: -1 };
    expect((await this.#client.call('StreamsGroupHeartbeat', 1, request)).errorCode).to.equal(NONE);
    this.#members.delete(memberId);
    await this.settle();
  }

  /** Sends heartbeats until the group is stable, and its members have acknowledged their tasks. */
  async settle(): Promise<void> {
    const round = async () => {
      const wasStable = (await this.describe()).groupState === 'Stable';
      for (const [memberId, member] of this.#members) await this.#heartbeat(memberId, member);
      return wasStable && (await this.describe()).groupState === 'Stable';
    };
    await waitFor(`a stable group ${this.#groupId}`, round, SERVER_WAIT);
  }

  async describe() {
    const request = { groupIds: [this.#groupId], includeTopologyDescription: true };
    const { groups } = await this.#client.call('StreamsGroupDescribe', 1, request);
    return groups[0] ?? expect.fail('The response has no group');
  }

  /** Checks the group's topology and description, and that each of its tasks has one owner. */
  async expectVersion(version: Version, topologyEpoch: number): Promise<void> {
    const { topology, topologyDescription } = await this.describe();
    expect(topology?.epoch, this.#groupId).to.equal(topologyEpoch);
    expect(JSON.stringify(topologyDescription)).to.include(`${version}-version`);
    expect(this.tasksOf(...this.#members.keys())).to.deep.equal(
      SOURCES[version].flatMap((_, index) => PARTITIONS.map((each) => `${index}_${each}`)),
    );
  }

  tasksOf(...memberIds: string[]): string[] {
    return memberIds
      .flatMap((memberId) => this.#members.get(memberId)?.activeTasks ?? [])
      .flatMap(({ subtopologyId, partitions }) => partitions.map((p) => `${subtopologyId}_${p}`))
      .sort();
  }

  async #heartbeat(memberId: string, member: Member, fields = {}) {
    const { version, topologyEpoch, memberEpoch, activeTasks } = member;
    const ids = { groupId: this.#groupId, memberId };
    const tasks = { activeTasks, standbyTasks: [], warmupTasks: [] };
    const request = { ...ids, memberEpoch, ...tasks, ...fields };
    const response = await this.#client.call('StreamsGroupHeartbeat', 1, request);
    expect(response.errorCode, `${memberId}: ${response.errorMessage}`).to.equal(NONE);
    this.#members.set(memberId, {
      ...member,
      memberEpoch: response.memberEpoch,
      activeTasks: response.activeTasks ?? activeTasks,
    });
    if (!response.topologyDescriptionRequired) return;
    const topologyDescription = toWire(counting(`${version}-version`));
    const update = { ...ids, topologyEpoch, topologyDescription };
    const pushed = await this.#client.call('StreamsGroupTopologyDescriptionUpdate', 0, update);
    expect(pushed.errorCode, `${memberId}: ${pushed.errorMessage}`).to.equal(NONE);
  }
}

async function passThrough(serve: Serve): Promise<void> {
  const mixed = new Application('mixed');
  const returned = new Application('returned');
  const updated = new Application('updated');
  const withdrawn = new Application('withdrawn');
  const applications = [mixed, returned, updated, withdrawn];
  const descriptions = new Map<Application, unknown>();
  const stage = (build: Build, work: (server: Server) => Promise<void>) =>
    serve(build, async (server) => {
      for (const app of applications) await app.resume(server, descriptions.get(app));
      await work(server);
      for (const app of applications) descriptions.set(app, await app.describe());
    });
  const readJournal = (server: Server) => server.request('/groups/returned/journal');

  await stage(CURRENT, async ({ client }) => {
    const topic = { numPartitions: PARTITIONS.length, replicationFactor: 1 };
    // A gateway's fake cluster has these topics already.
    await client.call('CreateTopics', 7, {
      topics: SOURCES.new.map((name) => ({ name, ...topic })),
    });
    for (const app of applications) await app.join('a', 'old', 0);
    for (const app of [mixed, returned]) await app.join('canary', 'new', 1);
    await returned.expectVersion('new', 1);
    await returned.leave('canary');
    await mixed.expectVersion('new', 1);
    await returned.expectVersion('old', 0);
  });

  await stage(new Build(await releasedBuild()), async (server) => {
    expect((await readJournal(server)).status).to.equal(200);
    // The release rebalances both groups, and must not rewrite their topology records.
    await mixed.join('second-canary', 'new', 1);
    await mixed.expectVersion('new', 1);
    await returned.join('b', 'old', 0);
    await returned.expectVersion('old', 0);
    await updated.join('canary', 'new', 1);
    await withdrawn.join('canary', 'new', 1);
    await withdrawn.leave('canary');
    await withdrawn.expectVersion('old', 0);
  });

  await stage(CURRENT, async (server) => {
    await mixed.leave('canary');
    await mixed.expectVersion('new', 1);
    await mixed.leave('second-canary');
    await mixed.expectVersion('old', 0);
    await mixed.join('b', 'old', 0);
    await mixed.expectVersion('old', 0);

    expect(await (await readJournal(server)).text()).to.include('returned from topology epoch 1');
    // Epoch 2 may follow epoch 0 only because the withdrawn topology is still stored.
    await returned.join('fix', 'new', 2);
    await returned.expectVersion('new', 2);

    await updated.leave('canary');
    // Both steps need a topology that the release has stored.
    await updated.expectVersion('old', 0);
    await withdrawn.join('fix', 'new', 2);
    await withdrawn.expectVersion('new', 2);
  });
}

describe('a mixed and a returned group', function () {
  this.timeout(300_000);

  for (const [store, withStore] of Object.entries(STORES)) {
    const register = () =>
      it(`keep their members and topologies when handed to ${LAST_RELEASE} in ${store}, and back`, async function () {
        skipWithoutRelease(this);
        await withStore(passThrough);
      });
    // Each case starts three servers, so only one runs without `TEST_EXTENDED=1`.
    extended(register, store !== 'a Kafka store');
  }
});
