/** One case's application: how it starts, what it reports, and what the diagnosis says about it. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Diagnosis, Finding } from '../../../../src/admin/api/types.ts';
import type { ScalingResponse } from '../../../../src/admin/scaling-routes.ts';
import type { VerdictCase } from '../../../lag/verdict-cases.ts';
import { directProperties } from '../../../support/direct/java-library.ts';
import type { LoadClient } from '../../../support/kafka/load-client.ts';
import { fetchWithToken } from '../../../support/security/admin-token.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { type Application, EXACTLY_ONCE, type Options } from '../application.ts';

export type VerdictResult = {
  readonly failure?: string;
  readonly warnedAfterMs?: number;
  readonly kinds?: readonly string[];
  readonly note?: string;
};

/** What a case can do to a cluster and a gateway that only its batch uses. */
export type Environment = {
  /** The properties file of the applications, for TLS and SASL. */
  readonly clientConfig: string | undefined;
  passTenMinutes(): Promise<unknown>;
  killBroker(): Promise<unknown>;
  restartBroker(): Promise<unknown>;
  setPassword(user: string, password: string): Promise<void>;
};

/** What a directed case adds to a generated one. */
export type Specifics = {
  /** How many partitions get the steady input. With none, the fault precedes the first commit. */
  readonly fedPartitions?: number;
  /** The time for each record in the fault `slow`, whose input has 20 records per second. */
  readonly slowMs?: number;
  /** Starts with the fault, which is not repaired before this check ends. */
  duringFault?(app: Application): Promise<void>;
  /** Runs before the input stops. */
  afterRepair?(app: Application): Promise<void>;
};

export const POLL_MS = 2_000;
/** Long enough for one sample. */
export const SAMPLE_MS = 20_000;
/** How long a warning must last, which is two samples. */
export const HOLD_MS = 30_000;
export const SETTLE_MAX_MS = 240_000;
export const FEED = { perSecond: 2, partitions: 2 };
export const PASSWORD = 'original';
const SCRAM_MODULE = 'org.apache.kafka.common.security.scram.ScramLoginModule';
/** A classic member that closes stays in the group until its session ends. */
const SHORT_SESSION = { 'session.timeout.ms': 6_000, 'heartbeat.interval.ms': 2_000 };
/** These events use the default handler of uncaught exceptions. */
const SHUT_DOWN_CLIENT = ['badRecord', 'deletedOutput', 'refusedDeployment', 'rejectedPassword'];

export class VerdictRun {
  readonly app: Application;
  /** Ends an event that runs in the background. */
  stopEvent = (): Promise<void> => Promise.resolve();
  readonly case: VerdictCase & Specifics;
  readonly #environment: Environment | undefined;

  constructor(verdictCase: VerdictCase & Specifics, app: Application, environment?: Environment) {
    this.case = verdictCase;
    this.app = app;
    this.#environment = environment;
  }

  get hasEnvironment(): boolean {
    return this.#environment !== undefined;
  }

  get environment(): Environment {
    return this.#environment ?? expect.fail('Other tests use this cluster and gateway');
  }

  start(options: Options = {}, name = 'a', client?: LoadClient): Promise<void> {
    const { event, mode, isExactlyOnce, threads, shape } = this.case;
    const { id, rig } = this.app;
    const config = {
      ...(isExactlyOnce && EXACTLY_ONCE),
      ...(mode === 'direct' && directProperties(rig.broker, rig.bootstrap)),
      ...(event === 'quietInput' && { 'auto.offset.reset': 'latest' }),
      // The default handler would retry for ever, and the application would not die.
      ...(event === 'deletedOutput' && { 'production.exception.handler': 'FailOnSendErrors' }),
      ...(event === 'pollTimeout' && { 'max.poll.interval.ms': 30_000 }),
      ...(mode === 'classic' &&
        (event === 'crashLoop' || event === 'rollingRestart') &&
        SHORT_SESSION),
      ...(mode === 'classic' && event === 'crashingInstance' && { 'num.standby.replicas': 1 }),
      ...(event === 'rejectedPassword' && {
        'sasl.jaas.config': `${SCRAM_MODULE} required username="${id}" password="${PASSWORD}";`,
      }),
      ...options.config,
    };
    const protocol = mode === 'classic' ? 'classic' : 'streams';
    const onError = SHUT_DOWN_CLIENT.includes(event) ? 'client' : 'thread';
    const instanceId = event === 'drainedStaticMember' && { instanceId: `${id}-${name}` };
    const settings = { shape, threads, protocol, in2: `${id}-side`, onError, ...instanceId };
    const clientId = { rollingRestart: id, crashLoop: undefined };
    const identity = event in clientId && { clientId: clientId[event as keyof typeof clientId] };
    const clientConfig = this.#environment?.clientConfig;
    return this.app.start(
      name,
      { ...settings, ...identity, clientConfig, ...options, config },
      client,
    );
  }

  /** Ends the input, and closes the application when it has processed all of it. Returns its size. */
  async closeAtEnd(): Promise<number> {
    await this.app.feed(0);
    await sleep(POLL_MS);
    await this.until('all records', async () => (await this.unprocessed()) <= 0);
    // The last records must also pass a repartition topic.
    await sleep(POLL_MS);
    await this.app.close('a');
    await this.until('an empty group', async () => (await this.overview())?.state === 'Empty');
    return this.end();
  }

  async until(description: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    await waitFor(description, isDone, { timeoutMs: SETTLE_MAX_MS, pause: () => sleep(POLL_MS) });
  }

  async recover(repair: () => Promise<unknown>): Promise<void> {
    await repair();
    await this.case.afterRepair?.(this.app);
    await this.app.feed(0);
    const endMs = Date.now() + SETTLE_MAX_MS;
    for (let [warning] = await this.warnings(); warning; [warning] = await this.warnings()) {
      expect(Date.now(), `the end of "${warning.text}"`).to.be.below(endMs);
      await sleep(POLL_MS);
    }
  }

  async healthyUntil(description: string, isOver: () => Promise<boolean>): Promise<void> {
    for (const endMs = Date.now() + SETTLE_MAX_MS; !(await isOver()); await sleep(POLL_MS)) {
      const warnings = (await this.warnings()).map(({ kind, text }) => `${kind}: ${text}`);
      expect(warnings, `${warnings} before ${description}`).to.be.empty;
      expect(Date.now(), `the time of ${description}`).to.be.below(endMs);
    }
  }

  overview(): Promise<{ diagnosis: Diagnosis; state: string } | undefined> {
    const route = this.case.mode === 'classic' ? 'classic-group' : 'group';
    return this.get(`api/${route}?group=${this.app.id}`);
  }

  async warnings(): Promise<readonly Finding[]> {
    const group = await this.overview();
    return group?.diagnosis.findings.filter(({ severity }) => severity !== 'info') ?? [];
  }

  scaling(): Promise<ScalingResponse | undefined> {
    return this.get(`groups/${this.app.id}/scaling`);
  }

  async get<T>(path: string, endMs = Date.now() + SETTLE_MAX_MS): Promise<T | undefined> {
    const response = await fetchWithToken(`http://${this.app.rig.admin}/${path}`);
    const body = await response.json();
    if (response.status === 404) return undefined;
    // The server builds only 32 views at once, and a request can time out while many applications start.
    if (
      /other views|"The request timed out/.test(JSON.stringify(body)) &&
      response.status === 503 &&
      Date.now() < endMs
    )
      return sleep(200).then(() => this.get(path, endMs));
    expect(response.status, JSON.stringify(body)).to.equal(200);
    return body as T;
  }

  /** The offsets of the input, less the records that the application says it has processed. */
  async unprocessed(): Promise<number> {
    return (await this.end()) - (await this.processed());
  }

  exceptions(pattern = /./): number {
    const { id, rig } = this.app;
    return rig.client.lines.filter(
      (line) =>
        line.event === 'uncaught' &&
        line.applicationId === id &&
        pattern.test(JSON.stringify(line)),
    ).length;
  }

  /** The committed offset in partition 1 of the input, as the brokers have it. */
  async committed(): Promise<number> {
    const offsets = await this.call('offsets', { group: this.app.id, kind: 'consumer' });
    return (offsets as Record<string, number>)[`${this.app.input}-1`] ?? 0;
  }

  /** The first offset in partition 1. */
  async logStart(topic = this.app.input): Promise<number> {
    return ((await this.call('startOffsets', { topic })) as number[])[1] ?? expect.fail();
  }

  async end(): Promise<number> {
    return ((await this.call('endOffsets', {})) as number[]).reduce((sum, end) => sum + end);
  }

  async processed(): Promise<number> {
    return (await this.call('processed', { name: `${this.app.id}-a` })) as number;
  }

  feed(perSecond: number): Promise<unknown> {
    const partitions = this.case.fedPartitions ?? FEED.partitions;
    return this.call('feed', { perSecond, partitions });
  }

  call(op: string, fields: object): Promise<unknown> {
    return this.app.rig.client.call(op, { topic: this.app.input, ...fields });
  }
}
