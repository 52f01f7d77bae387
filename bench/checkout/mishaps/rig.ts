import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { FAST_RETENTION } from '../../../test/interop/lost-state/known-gaps.ts';
import { SHORT_RETENTION } from '../../../test/interop/lost-state/scenarios.ts';
import type { Site } from '../../../test/interop/lost-state/site.ts';
import { Site as CopySite, FAST_CLEANER } from '../../../test/interop/stale-copies/site.ts';
import { startDirectClient } from '../../../test/support/direct/direct-application.ts';
import { MeteredGateway } from '../../../test/support/direct/metered-gateway.ts';
import { KAFKA_VERSION } from '../../../test/support/kafka/java-program.ts';
import { type RealBroker, startKafka } from '../../../test/support/oracle.ts';

/** A broker does within seconds what takes minutes or days by default. */
export const BROKER_SETTINGS = {
  ...FAST_CLEANER,
  ...FAST_RETENTION,
  'log.cleaner.min.cleanable.ratio': 0.01,
};

type Servers = { readonly broker: RealBroker; readonly gateway: MeteredGateway };

/** The brokers, gateways and JVMs of a comparison. Each starts when a row first needs it. */
export class Rig implements AsyncDisposable {
  readonly cleanUps = new AsyncDisposableStack();
  readonly #folder = this.cleanUps.adopt(
    mkdtempSync(join(tmpdir(), 'headgate-mishaps-')),
    (folder) => rmSync(folder, { recursive: true, force: true }),
  );
  #servers: Promise<Servers> | undefined;
  #site: Promise<Site> | undefined;
  #copySite: Promise<CopySite> | undefined;

  /** Runs the work, and stops the rig afterwards or on a signal, because Ctrl-C does not reach the brokers. */
  static async use(work: (rig: Rig) => Promise<void>): Promise<void> {
    const rig = new Rig();
    for (const signal of ['SIGINT', 'SIGTERM'] as const) {
      const exit = () => process.exit(128 + constants.signals[signal]);
      process.on(signal, () => rig.cleanUps.disposed || rig.cleanUps.disposeAsync().finally(exit));
    }
    // With `await using`, Node.js 22 would report a syntax error instead of the version that is needed.
    try {
      await work(rig);
    } finally {
      await rig[Symbol.asyncDispose]();
    }
  }

  site(): Promise<Site> {
    this.#site ??= this.#sharedServers().then((servers) => this.#siteOf(servers));
    return this.#site;
  }

  /** Returns the same servers with the JVMs that the scenarios of stale copies need. */
  copySite(): Promise<CopySite> {
    this.#copySite ??= this.#sharedServers().then(({ broker, gateway }) =>
      this.cleanUps.adopt(new CopySite(broker, gateway, this.#folder), (site) => site.killJvms()),
    );
    return this.#copySite;
  }

  /** Starts a broker of its own, because expiring offsets would change the other rows. */
  async startSiteWithExpiringOffsets(): Promise<Site> {
    return this.#siteOf(await this.#startServers(SHORT_RETENTION));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cleanUps.disposeAsync();
  }

  #sharedServers(): Promise<Servers> {
    this.#servers ??= this.#startServers(BROKER_SETTINGS);
    return this.#servers;
  }

  async #startServers(settings: Record<string, string | number>): Promise<Servers> {
    const broker = await startKafka(KAFKA_VERSION, settings);
    this.cleanUps.defer(() => broker.stop());
    const gateway = await MeteredGateway.open(this.#folder, ['--upstream', broker.address]);
    this.cleanUps.defer(() => gateway.close());
    return { broker, gateway };
  }

  async #siteOf({ broker, gateway }: Servers): Promise<Site> {
    const client = this.cleanUps.adopt(startDirectClient(broker.address), (jvm) => jvm.kill());
    await client.call('ping', {});
    const cluster = { brokers: broker.address, folder: this.#folder, client };
    return { cluster, coordinator: gateway };
  }
}
