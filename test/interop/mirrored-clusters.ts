import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { type DirectApplication, startDirectClient } from '../support/direct/direct-application.ts';
import { MeteredGateway } from '../support/direct/metered-gateway.ts';
import { type JavaProgram, KAFKA_VERSION } from '../support/kafka/java-program.ts';
import type { LoadClient } from '../support/kafka/load-client.ts';
import { startMirrorMaker } from '../support/kafka/mirror-maker.ts';
import { projectRoot, startKafka } from '../support/oracle.ts';
import { waitFor } from '../support/wait-for.ts';
import type { Site } from './lost-state/site.ts';

const HOUR_MS = 3_600_000;
/** The primary has deleted this many records before the mirroring, so the clusters' offsets differ. */
export const SHIFT = 100;
export const WAIT = { timeoutMs: 120_000, pause: () => sleep(1_000) };
/** The output after a failover that has skipped and repeated nothing. */
export const EACH_ONCE = { finished: 1, committed: 1, unread: 1 };

type ByName<T> = Readonly<Record<string, T>>;

/**
 * Two brokers with a gateway each, and the MirrorMaker of "Another cluster" in docs/recovery.md.
 *
 * A failover has three records. `finished` has its output, `committed` has a committed input offset,
 * and `unread` has neither. The steps that leave them apply to any coordinator.
 */
export class MirroredClusters {
  readonly primary: Site;
  readonly spare: Site;
  readonly #client: LoadClient;
  readonly #cleanUps: AsyncDisposableStack;
  #mirrorMaker: JavaProgram<never> | undefined;

  private constructor(primary: Site, spare: Site, cleanUps: AsyncDisposableStack) {
    this.primary = primary;
    this.spare = spare;
    this.#client = primary.cluster.client;
    this.#cleanUps = cleanUps;
  }

  /** Starts everything but MirrorMaker, which finds only the topics that exist at its start. */
  static async start(cleanUps: AsyncDisposableStack): Promise<MirroredClusters> {
    const folder = mkdtempSync(join(tmpdir(), 'headgate-mirror-maker-'));
    cleanUps.defer(() => rmSync(folder, { recursive: true, force: true }));
    let client: LoadClient | undefined;
    async function startSite(): Promise<Site> {
      const broker = cleanUps.adopt(await startKafka(KAFKA_VERSION), (broker) => broker.stop());
      const coordinator = await MeteredGateway.open(folder, ['--upstream', broker.address]);
      cleanUps.defer(() => coordinator.close());
      client ??= cleanUps.adopt(startDirectClient(broker.address), (jvm) => jvm.kill());
      return { cluster: { brokers: broker.address, folder, client }, coordinator };
    }
    return new MirroredClusters(await startSite(), await startSite(), cleanUps);
  }

  async startMirrorMaker(): Promise<void> {
    const page = readFileSync(join(projectRoot, 'docs/recovery.md'), 'utf8');
    const mirrorMaker = await startMirrorMaker(this.primary.cluster.folder, [
      /^```properties\n(.*?)^```$/ms.exec(page)?.[1] ?? expect.fail('The page has no properties'),
      `primary.bootstrap.servers=${this.primary.cluster.brokers}`,
      `spare.bootstrap.servers=${this.spare.cluster.brokers}`,
      'primary->spare.topics=.*-in,.*-out',
    ]);
    this.#mirrorMaker = this.#cleanUps.adopt(mirrorMaker, (program) => program.kill());
  }

  async stopMirrorMaker(): Promise<void> {
    await this.#mirrorMaker?.kill();
  }

  call<T>({ cluster }: Site, op: string, fields: object): Promise<T> {
    return this.#client.call(op, { bootstrap: cluster.brokers, ...fields }) as Promise<T>;
  }

  offsetsOf(site: Site, group: string): Promise<ByName<number>> {
    return this.call(site, 'offsets', { group, kind: 'consumer' });
  }

  /** Waits until a group has at least these offsets. */
  async reaches(site: Site, group: string, wanted: ByName<number>): Promise<void> {
    let offsets: ByName<number> = {};
    const poll = async () => {
      offsets = await this.offsetsOf(site, group);
      return Object.entries(wanted).every(([name, offset]) => (offsets[name] ?? -1) >= offset);
    };
    await waitFor(`${group} on ${site.cluster.brokers} to reach ${JSON.stringify(wanted)}`, poll, {
      ...WAIT,
      details: () => JSON.stringify(offsets),
    });
  }

  /** Returns how often the output of an application has each name. */
  async outputOf(site: Site, id: string, atLeast: number): Promise<ByName<number>> {
    const fields = { topic: `${id}-out`, atLeast, timeoutMs: 90_000, isolation: 'read_committed' };
    const { keys } = await this.call<{ keys: ByName<{ n: number }> }>(site, 'digest', fields);
    return Object.fromEntries(Object.entries(keys).map(([key, { n }]) => [key.slice(1), n]));
  }

  async createTopics(id: string, partitions: number): Promise<void> {
    const topics = { [`${id}-in`]: partitions, [`${id}-out`]: partitions };
    await this.call(this.primary, 'createTopics', { topics });
  }

  /** Creates the topics of a failover. */
  async createShiftedTopics(id: string): Promise<void> {
    await this.createTopics(id, 1);
    await this.call(this.primary, 'produce', { topic: `${id}-in`, count: SHIFT });
    await this.call(this.primary, 'deleteRecords', { topic: `${id}-in` });
  }

  /** Starts these instances, and waits for the output of `finished`. */
  async finishOne(app: DirectApplication, names: readonly string[]): Promise<void> {
    await this.#produce(app, 'finished', -5 * HOUR_MS);
    await Promise.all(names.map((name) => app.start(name)));
    await this.outputOf(this.primary, app.id, 1);
  }

  async commitAnother(app: DirectApplication): Promise<void> {
    await this.#produce(app, 'committed');
    await this.reaches(this.primary, app.id, { [`${app.input}-0`]: SHIFT + 2 });
  }

  /** Stops the application, adds `unread`, and waits until the input and this output are mirrored. */
  async leaveUnread(app: DirectApplication, output: ByName<number>): Promise<void> {
    await app.stop();
    await this.#produce(app, 'unread');
    const { primary, spare } = this;
    expect(await this.outputOf(primary, app.id, 1)).to.deep.equal(output);
    expect(await this.outputOf(spare, app.id, Object.keys(output).length)).to.deep.equal(output);
    const input = await this.call(spare, 'digest', { topic: app.input, atLeast: 3 });
    expect(input).to.include({ records: 3 });
  }

  /** Runs an application of the spare cluster, and returns its output. MirrorMaker must have stopped. */
  async failOver(app: DirectApplication): Promise<ByName<number>> {
    await app.start('spare');
    await this.reaches(this.spare, app.id, { [`${app.input}-0`]: 3 });
    const output = await this.outputOf(this.spare, app.id, 3);
    await app.close('spare');
    return output;
  }

  async #produce({ input }: DirectApplication, name: string, ts = 0): Promise<void> {
    await this.call(this.primary, 'produce', { topic: input, key: `k${name}`, ts });
  }
}
