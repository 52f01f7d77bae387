import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BROKER_SETTINGS } from '../../../bench/checkout/mishaps/rig.ts';
import { SHORT_RETENTION } from '../../interop/lost-state/scenarios.ts';
import { libraryJar } from '../../support/direct/java-library.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { mainFile } from '../../support/headgate-process.ts';
import type { Acl } from '../../support/kafka/acls.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import {
  GATEWAY_ACLS,
  type SecureCluster,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { releasedLibraryJar, releasedMainFile } from '../../support/released-build.ts';
import { ADMIN_TOKEN_FLAGS } from '../../support/security/admin-token.ts';

/** How long a broker that lets offsets expire keeps those of an empty group. */
export const OFFSETS_RETENTION_MS = SHORT_RETENTION['offsets.retention.minutes'] * 60_000;

/** The server and the Java library that a search tests, and the ACLs that their manual grants. */
export type Build = { readonly main: string; readonly jar: string; readonly acls: readonly Acl[] };

export async function findBuild(isReleased: boolean): Promise<Build> {
  if (!isReleased) return { main: mainFile, jar: libraryJar(), acls: GATEWAY_ACLS };
  // The last release keeps the offsets of a stopped group only with READ on its topics.
  const acls: readonly Acl[] = [...GATEWAY_ACLS, ['READ', 'TOPIC', '*']];
  return { main: await releasedMainFile(), jar: await releasedLibraryJar(), acls };
}

/**
 * A broker on which Headgate has only the ACLs that the manual requires. Nothing uses TLS, because each
 * start of an instance opens many connections, and their handshakes would starve the other lives.
 */
export class Servers implements AsyncDisposable {
  readonly broker: SecureCluster;
  readonly build: Build;
  readonly folder: string;
  readonly tools = new KafkaTools();
  readonly #cleanUps = new AsyncDisposableStack();
  #sharedGateway: Promise<MeteredGateway> | undefined;
  /** The runs that have neither ended nor asked for a restart of the broker. */
  #busyRuns = 0;
  #restart: PromiseWithResolvers<void> | undefined;

  private constructor(broker: SecureCluster, build: Build) {
    this.broker = broker;
    this.build = build;
    this.folder = this.#cleanUps.adopt(mkdtempSync(join(tmpdir(), 'headgate-lives-')), (folder) =>
      rmSync(folder, { recursive: true, force: true }),
    );
    this.#cleanUps.defer(() => broker.stop());
    this.#cleanUps.defer(() => this.tools.close());
  }

  static async start(build: Build, expiresOffsets: boolean): Promise<Servers> {
    const settings = { ...BROKER_SETTINGS, ...(expiresOffsets && SHORT_RETENTION) };
    const servers = new Servers(await startSecureCluster(KAFKA_VERSION, settings), build);
    await servers.broker.addAcls('headgate', build.acls).catch(async (error: unknown) => {
      await servers[Symbol.asyncDispose]();
      throw error;
    });
    return servers;
  }

  sharedGateway(): Promise<MeteredGateway> {
    this.#sharedGateway ??= this.openGateway();
    return this.#sharedGateway;
  }

  async openGateway(): Promise<MeteredGateway> {
    const gateway = await MeteredGateway.open(
      this.folder,
      [
        ...['--upstream', this.broker.cleartextBootstrap, ...ADMIN_TOKEN_FLAGS],
        ...['--upstream-config', this.broker.clientConfig('headgate', 'cleartext')],
        ...['--set', 'security.protocol=SASL_PLAINTEXT'],
        ...['--set', 'gateway.upstream.is.apache.kafka=true'],
      ],
      this.build.main,
    );
    return this.#cleanUps.adopt(gateway, () => gateway.close());
  }

  /** Runs an application on the broker, which is not restarted until that run ends or asks for it. */
  async host<T>(run: () => Promise<T>): Promise<T> {
    this.#busyRuns++;
    try {
      return await run();
    } finally {
      this.#becomeIdle();
    }
  }

  /** Restarts the broker once every other run has ended or asked for that too. */
  async restartBroker(): Promise<void> {
    this.#restart ??= Promise.withResolvers();
    const { promise } = this.#restart;
    this.#becomeIdle();
    await promise.finally(() => this.#busyRuns++);
  }

  #becomeIdle(): void {
    const restart = this.#restart;
    if (--this.#busyRuns > 0 || restart === undefined) return;
    this.#restart = undefined;
    restart.resolve(this.broker.restart(1));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanUps.disposeAsync();
  }
}
