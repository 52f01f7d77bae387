import { join } from 'node:path';
import { expect } from 'chai';
import type { Finding, FindingKind, OverviewResponse } from '../../../src/admin/api/types.ts';
import type { LagResponse } from '../../../src/lag/types.ts';
import { CLIENT_DEFAULTS } from '../../support/kafka/deployment.ts';
import type { KafkaTools, ToolName } from '../../support/kafka/kafka-tools.ts';
import { waitForLag, waitForResponse } from '../../support/kafka/lag-api.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';

const NOTICE_MAX_MS = 120_000;
/** 100 ms is the default commit interval under exactly-once. */
export const EXACTLY_ONCE = {
  'processing.guarantee': 'exactly_once_v2',
  'commit.interval.ms': 100,
};

/** The addresses of a gateway with default settings and of its broker. */
export type Addresses = Readonly<Record<'bootstrap' | 'admin' | 'broker', string>>;
export type Rig = Addresses & {
  readonly stateDir: string;
  readonly client: LoadClient;
  readonly tools: KafkaTools;
  /** Starts a JVM that a scenario may kill. */
  addClient(): LoadClient;
};
/** The options of `test/oracle/src/StreamsApp.java`. */
export type Options = { readonly config?: object; readonly [option: string]: unknown };

/** A Kafka Streams application with default settings, and what the admin API says about it. */
export class Application {
  readonly input: string;
  readonly output: string;
  /** How long each finding took to appear and to clear. */
  readonly timings: string[] = [];
  readonly rig: Rig;
  readonly id: string;
  readonly #running = new Set<string>();

  constructor(rig: Rig, id: string) {
    this.rig = rig;
    this.id = id;
    this.input = `${id}-in`;
    this.output = `${id}-out`;
  }

  async createTopics(topics = { [this.input]: 1, [this.output]: 1 }, config = {}): Promise<void> {
    await this.rig.client.call('createTopics', { topics, config });
  }

  /** Starts a process, which shares a JVM with the other applications unless `client` is given. */
  async start(name: string, options: Options = {}, client = this.rig.client): Promise<void> {
    if (client === this.rig.client) this.#running.add(name);
    await client.call('startApp', {
      name: `${this.id}-${name}`,
      options: {
        bootstrap: this.rig.bootstrap,
        applicationId: this.id,
        clientId: `${this.id}-${name}`,
        stateDir: join(this.rig.stateDir, `${this.id}-${name}`),
        in: this.input,
        out: this.output,
        ...options,
        config: { ...CLIENT_DEFAULTS, ...options.config },
      },
    });
  }

  async update(name: string, options: Options): Promise<void> {
    await this.rig.client.call('updateApp', { name: `${this.id}-${name}`, options });
  }

  async close(name: string): Promise<void> {
    this.#running.delete(name);
    await this.rig.client.call('closeApp', { name: `${this.id}-${name}` });
  }

  /** Stops the input and the processes, to leave the CPU to other tests. */
  async stop(): Promise<void> {
    await this.feed(0);
    for (const name of this.#running) {
      await this.update(name, { blocked: null });
      await this.close(name);
    }
  }

  async isBlocked(): Promise<void> {
    const { client } = this.rig;
    await client.waitFor(`${this.id} to block`, () =>
      client.lines.some((line) => line.event === 'blocked' && line.applicationId === this.id),
    );
  }

  async produce(count: number, fields: object = {}): Promise<void> {
    const records = { topic: this.input, count, value: 'v', now: true };
    await this.rig.client.call('produce', { ...records, ...fields });
  }

  /** Sets the rate of the continuous input. */
  async feed(perSecond: number): Promise<void> {
    await this.rig.client.call('feed', { topic: this.input, perSecond });
  }

  async useStandby(): Promise<void> {
    const set = { 'streams.num.standby.replicas': '1' };
    await this.rig.client.call('setGroupConfig', { group: this.id, set });
  }

  async tool(name: ToolName, ...args: string[]): Promise<string> {
    const { tools, bootstrap } = this.rig;
    const { code, output } = await tools.run(name, ['--bootstrap-server', bootstrap, ...args]);
    expect(code, output).to.equal(0);
    return output;
  }

  lag(description: string, accepts: (lag: LagResponse) => boolean): Promise<LagResponse> {
    return waitForLag(this.rig.admin, this.id, description, accepts);
  }

  overview(
    description: string,
    accepts: (overview: OverviewResponse) => boolean,
  ): Promise<OverviewResponse> {
    const url = `http://${this.rig.admin}/api/group?group=${this.id}`;
    return waitForResponse(description, url, accepts);
  }

  running(members = 1): Promise<OverviewResponse> {
    return this.overview(
      `${members} stable members`,
      (group) => group.state === 'Stable' && group.members === members && group.held.active > 0,
    );
  }

  /**
   * Waits for a warning about a condition that has just begun. The time limit applies to the last
   * response without it, by the server's clock, so that a slow poll cannot fail the test.
   */
  async warns(kind: FindingKind): Promise<Finding> {
    const isMatch = (finding: Finding) => finding.kind === kind && finding.severity !== 'info';
    const startMs = Date.now();
    let absentAtMs = startMs;
    const { diagnosis, nowMs } = await this.overview(kind, (group) => {
      if (group.diagnosis.findings.some(isMatch)) return true;
      absentAtMs = group.nowMs;
      return false;
    });
    const finding = diagnosis.findings.find(isMatch) ?? expect.fail();
    this.timings.push(`${kind} appeared after ${seconds(nowMs - startMs)}: ${finding.text}`);
    expect(absentAtMs - startMs, `the time without ${kind}`).to.be.below(NOTICE_MAX_MS);
    return finding;
  }

  /** Checks that a warning stays while a member leaves and joins twice more. */
  async keepsWarning(kind: FindingKind): Promise<void> {
    let firstEpoch: number | undefined;
    await this.overview('two more rejoins', ({ diagnosis, groupEpoch }) => {
      const warnings = diagnosis.findings.filter(({ severity }) => severity !== 'info');
      expect(
        warnings.map((finding) => finding.kind),
        diagnosis.headline,
      ).to.include(kind);
      firstEpoch ??= groupEpoch;
      return groupEpoch >= firstEpoch + 4;
    });
  }

  /** Waits until the group runs without any finding. */
  async recovers(): Promise<void> {
    const startMs = Date.now();
    const { nowMs } = await this.overview(
      'the findings to clear',
      ({ members, diagnosis }) => members > 0 && diagnosis.findings.length === 0,
    );
    this.timings.push(`cleared after ${seconds(nowMs - startMs)}`);
  }

  /** Checks that no poll has a finding until `isOver` returns true. */
  async staysHealthy(isOver: (nowMs: number) => boolean): Promise<void> {
    await this.overview('the end of a healthy period', ({ diagnosis, nowMs }) => {
      expect(diagnosis.findings, diagnosis.headline).to.deep.equal([]);
      return isOver(nowMs);
    });
  }

  /** Checks that no finding appears in the time within which a real condition must be noticed. */
  staysHealthyForNoticePeriod(): Promise<void> {
    const endMs = Date.now() + NOTICE_MAX_MS;
    return this.staysHealthy((nowMs) => nowMs > endMs);
  }
}

function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}
