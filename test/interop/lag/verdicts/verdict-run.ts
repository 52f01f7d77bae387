/** One case's application: how it starts, what it reports, and what the diagnosis says about it. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Diagnosis, Finding } from '../../../../src/admin/api/types.ts';
import type { ScalingResponse } from '../../../../src/admin/scaling-routes.ts';
import type { VerdictCase } from '../../../lag/verdict-cases.ts';
import { directProperties } from '../../../support/direct/java-library.ts';
import { type Application, EXACTLY_ONCE } from '../application.ts';

export type VerdictResult = {
  readonly failure?: string;
  readonly warnedAfterMs?: number;
  readonly kinds?: readonly string[];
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
/** How long a warning must last, which is two samples. */
export const HOLD_MS = 30_000;
export const SETTLE_MAX_MS = 240_000;
export const FEED = { perSecond: 2, partitions: 2 };
/** A classic member that closes stays in the group until its session ends. */
const SHORT_SESSION = { 'session.timeout.ms': 6_000, 'heartbeat.interval.ms': 2_000 };
/** These events use the default handler of uncaught exceptions. */
const SHUT_DOWN_CLIENT = ['badRecord', 'deletedOutput', 'refusedDeployment'];

export class VerdictRun {
  readonly app: Application;
  /** Ends an event that runs in the background. */
  stopEvent = (): Promise<void> => Promise.resolve();
  readonly case: VerdictCase & Specifics;
  readonly passTenMinutes: () => Promise<void>;

  constructor(
    verdictCase: VerdictCase & Specifics,
    app: Application,
    passTenMinutes: () => Promise<void>,
  ) {
    this.case = verdictCase;
    this.passTenMinutes = passTenMinutes;
    this.app = app;
  }

  start(options: object = {}, name = 'a'): Promise<void> {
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
    };
    const protocol = mode === 'classic' ? 'classic' : 'streams';
    const onError = SHUT_DOWN_CLIENT.includes(event) ? 'client' : 'thread';
    const instanceId = event === 'drainedStaticMember' && { instanceId: `${id}-${name}` };
    const settings = { shape, threads, protocol, in2: `${id}-side`, onError, ...instanceId };
    const clientId = { rollingRestart: id, crashLoop: undefined };
    const identity = event in clientId && { clientId: clientId[event as keyof typeof clientId] };
    return this.app.start(name, { ...settings, ...identity, config, ...options });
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

  async get<T>(path: string): Promise<T | undefined> {
    const response = await fetch(`http://${this.app.rig.admin}/${path}`);
    const body = await response.json();
    if (response.status === 404) return undefined;
    // The server builds only 32 views at once.
    if (/other views/.test(JSON.stringify(body))) return sleep(200).then(() => this.get(path));
    expect(response.status, JSON.stringify(body)).to.equal(200);
    return body as T;
  }

  /** The offsets of the input, less the records that the application says it has processed. */
  async unprocessed(): Promise<number> {
    return (await this.end()) - (await this.processed());
  }

  exceptions(): number {
    const { id, rig } = this.app;
    return rig.client.lines.filter((line) => line.event === 'uncaught' && line.applicationId === id)
      .length;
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
