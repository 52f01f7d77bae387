import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { libraryJar } from '../../support/direct/java-library.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { LoadClient } from '../../support/kafka/load-client.ts';
import { oracleScript, type RealBroker, run, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';

/** The log cleaner runs every second. */
export const FAST_CLEANER = {
  'log.cleaner.backoff.ms': 1_000,
  // The cleaner clears this buffer for each partition, and the default has 128 MB.
  'log.cleaner.dedupe.buffer.size': 2_000_000,
  'log.cleaner.io.buffer.size': 65_536,
  'log.index.size.max.bytes': 65_536,
};
const BROKER_SETTINGS = { ...FAST_CLEANER, 'auto.create.topics.enable': 'false' };
const JVM_OPTIONS = [
  '-Xmx1g',
  '-Dorg.slf4j.simpleLogger.log.io.headgate=debug',
  '-Dorg.slf4j.simpleLogger.showDateTime=true',
];

/** The broker, the Headgate and the JVMs that the applications of a suite share. */
export class Site {
  readonly broker: RealBroker;
  readonly headgate: MeteredGateway;
  readonly folder: string;
  /** Runs the admin commands. */
  readonly admin: LoadClient;
  readonly #jvms: LoadClient[] = [];
  readonly #sharedJvms = new Map<string, Promise<LoadClient>>();

  constructor(broker: RealBroker, headgate: MeteredGateway, folder: string) {
    this.broker = broker;
    this.headgate = headgate;
    this.folder = folder;
    this.admin = new LoadClient(broker.address);
  }

  /** Returns the JVM for a release of Kafka Streams and a library, which starts on first use. */
  sharedJvm(version: string = KAFKA_VERSION, jar: string = libraryJar()): Promise<LoadClient> {
    const key = `${version} ${jar}`;
    const jvm = this.#sharedJvms.get(key) ?? this.#fetchAndStart(version, jar);
    this.#sharedJvms.set(key, jvm);
    return jvm;
  }

  /** Starts a `RowsClient.java` for a release that has been fetched. */
  startJvm(version: string, jar: string = libraryJar()): LoadClient {
    const { address } = this.broker;
    const jvm = new LoadClient(address, undefined, JVM_OPTIONS, version, [jar], 'RowsClient');
    this.#jvms.push(jvm);
    return jvm;
  }

  async killJvms(): Promise<void> {
    await Promise.all([this.admin, ...this.#jvms].map((jvm) => jvm.kill()));
  }

  async #fetchAndStart(version: string, jar: string): Promise<LoadClient> {
    const options = { timeoutMs: 300_000, env: { KAFKA_VERSION: version } };
    const { code, output } = await run('bash', [oracleScript, 'fetch'], options);
    expect(code, output).to.equal(0);
    return this.startJvm(version, jar);
  }
}

/** Starts a broker whose log cleaner runs every second, and a Headgate with default settings. */
export function useSite(settings: Record<string, string | number> = {}): () => Site {
  const cleanUps: (() => unknown)[] = [];
  let site: Site | undefined;
  before(async function () {
    requireKafka(this);
    libraryJar();
    const folder = mkdtempSync(join(tmpdir(), 'headgate-copies-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const broker = await startKafka(KAFKA_VERSION, { ...BROKER_SETTINGS, ...settings });
    cleanUps.push(() => broker.stop());
    const headgate = await MeteredGateway.open(folder, ['--upstream', broker.address]);
    cleanUps.push(() => headgate.close());
    site = new Site(broker, headgate, folder);
    cleanUps.push(() => site?.killJvms());
  });
  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });
  return () => site ?? expect.fail('The site has not started');
}
