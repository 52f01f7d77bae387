import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { JournalResponse } from '../../../src/admin/views.ts';
import { formatJournal } from '../../../src/cli/output/journal.ts';
import { formatCursor, JOURNAL_START } from '../../../src/history/journal-cursor.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../../test/support/ha/instance-set.ts';
import { mainFile } from '../../../test/support/headgate-process.ts';
import { type Release, releasedMainFile } from '../../../test/support/released-build.ts';
import type { Testbed } from '../testbed.ts';
import type { ApplicationCase, BrokerVersion, HeadgateFault } from './application-case.ts';
import { type Brokers, startPlaintextBroker, startSecuredBrokers } from './brokers.ts';
import { CaseRun } from './case-run.ts';
import { injectFault } from './headgate-faults.ts';
import { judge, type Verdict } from './judge.ts';
import type { FaultStep, Observation } from './observation.ts';
import { readSilentRemovals } from './silent-removals.ts';
import { writeCase } from './stored-case.ts';

const BATCH_SIZE_MAX = 14;
const [ADMIN_HOST] = INSTANCE_HOSTS;
/** The fault comes after the first operations of a round, and before the last ones. */
const FAULT_DELAY_MS = 3000;
const JOURNAL_ENTRIES_MAX = 1000;

export type CaseResult = Verdict & {
  readonly spec: ApplicationCase;
  readonly observations: readonly Observation[];
};

export type RunnerOptions = {
  /** Replaces the Headgate of this checkout. */
  readonly release?: Release | undefined;
  /** Three brokers with TLS, SASL and ACLs replace the plaintext broker. */
  readonly isSecured?: boolean;
};

/** Runs applications through HAProxy and three Headgate instances. */
export class CaseRunner {
  readonly #testbed: Testbed;
  readonly #instances: InstanceSet;
  readonly #brokers: Brokers;
  readonly #release: Release | undefined;
  #hasFailures = false;
  /** False until a batch has ended, so that an error or an interruption keeps the logs too. */
  #isComplete = false;

  private constructor(brokers: Brokers, instances: InstanceSet, release: Release | undefined) {
    this.#testbed = brokers.testbed;
    this.#brokers = brokers;
    this.#instances = instances;
    this.#release = release;
  }

  /** @param keep The folder in which the logs are kept if a case fails. */
  static async create(
    keep: string,
    version: BrokerVersion,
    { release, isSecured }: RunnerOptions = {},
  ): Promise<CaseRunner> {
    const brokers = await (isSecured ? startSecuredBrokers : startPlaintextBroker)(keep, version);
    const instances = await InstanceSet.create({ flags: brokers.gatewayFlags, hasBalancer: true });
    const runner = new CaseRunner(brokers, instances, release);
    const host = brokers.testbed.host();
    const config = { 'message.timestamp.type': 'LogAppendTime' };
    try {
      await Promise.all([
        runner.#startHeadgate(...INSTANCE_HOSTS).then(() => instances.settled()),
        host.call('topic', { name: 'output', partitions: BATCH_SIZE_MAX, config }),
        host.call('topic', { name: 'punctuations', partitions: 1 }),
      ]);
      await host.call('observe', { partitions: BATCH_SIZE_MAX });
    } catch (error) {
      await runner.destroy();
      throw error;
    }
    return runner;
  }

  get logDir(): string {
    return this.#testbed.logDir;
  }

  /** Runs cases at the same time. They share Headgate, so they must agree on its fault. */
  async run(batch: readonly ApplicationCase[]): Promise<CaseResult[]> {
    const fault = batch[0]?.headgateFault;
    const isShared = batch.every(({ headgateFault }) => isDeepStrictEqual(headgateFault, fault));
    if (fault === undefined || !isShared || batch.length > BATCH_SIZE_MAX)
      throw new Error(`A batch has at most ${BATCH_SIZE_MAX} cases, with one fault of Headgate`);
    this.#isComplete = false;
    const environment = {
      testbed: this.#testbed,
      bootstrap: this.#instances.bootstrap,
      admin: this.#instances.adminAddress(ADMIN_HOST),
      mainFile: this.#release === undefined ? mainFile : await releasedMainFile(this.#release),
      security: this.#brokers.security,
    };
    // The earlier releases are compared in the mode that they were built for, and have no takeover timeout.
    const specs = batch.map((spec) =>
      this.#release
        ? { ...spec, mode: 'gateway' as const, hasTakeoverTimeout: false, isStandbyOptional: false }
        : spec,
    );
    for (const version of new Set(specs.map(({ clientVersion }) => clientVersion)))
      await this.#testbed.fetchKafka(version);
    for (const { id } of specs) await this.#brokers.authorize(id);
    const runs = specs.map((spec, index) => new CaseRun(spec, index, environment));
    const errors = new Map<CaseRun, string>();
    const attempt = async (run: CaseRun, step: () => Promise<void>): Promise<void> => {
      if (!errors.has(run)) await step().catch((error) => errors.set(run, errorMessage(error)));
    };
    await Promise.all(runs.map((run) => attempt(run, () => run.setUp())));
    // The cases wait for each other only while another strike is to come.
    const lastStrike = Math.max(0, fault.lengthsMs.length - 1);
    for (let round = 0; round < lastStrike; round++) {
      const recovery = this.#strike(fault, round, runs);
      const operations = runs.map((run) =>
        attempt(run, () => run.operate(recovery, round, round + 1)),
      );
      await Promise.all([recovery, ...operations]);
    }
    const recovery = this.#strike(fault, lastStrike, runs);
    const [results] = await Promise.all([
      Promise.all(
        runs.map(async (run) => {
          await attempt(run, () => run.operate(recovery, lastStrike));
          return this.#finish(run, errors.get(run));
        }),
      ),
      recovery,
    ]);
    this.#isComplete = true;
    return results;
  }

  async destroy(): Promise<void> {
    writeFileSync(this.#testbed.logFile('headgate'), `${this.#instances.log.join('\n')}\n`);
    this.#testbed.isInterrupted = true;
    await Promise.all([this.#brokers.stop(), this.#instances.destroy()]);
    if (this.#isComplete && !this.#hasFailures)
      rmSync(this.logDir, { recursive: true, force: true });
  }

  async #finish(run: CaseRun, error: string | undefined): Promise<CaseResult> {
    const { spec, observations } = run;
    const journalError = await this.#recordSilentRemovals(run).catch(errorMessage);
    const verdict = judge(spec, observations);
    const violations = [
      ...verdict.violations,
      ...[error, journalError].flatMap((text) => text ?? []),
    ];
    for (const violation of violations) run.log(violation);
    if (violations.length > 0) {
      this.#hasFailures = true;
      writeCase(join(this.logDir, `${spec.id}.json.gz`), run);
      const journal = await this.#readJournal(spec.id).catch(errorMessage);
      writeFileSync(this.#testbed.logFile(`${spec.id}-journal`), journal);
    }
    await run.tearDown();
    return { ...verdict, violations, spec, observations };
  }

  /** No client can tell why it was removed, and a survival case may be removed for other reasons. */
  async #recordSilentRemovals(run: CaseRun): Promise<undefined> {
    if (!run.spec.hasTakeoverTimeout) return;
    let after: string | undefined = formatCursor(JOURNAL_START);
    while (after !== undefined) {
      const query = new URLSearchParams({ after, limit: `${JOURNAL_ENTRIES_MAX}` });
      const page: JournalResponse = await this.#instances.get(
        `/groups/${run.spec.id}/journal?${query}`,
      );
      for (const removal of readSilentRemovals(page.entries)) run.record(removal);
      after = page.hasMore && page.cursor;
    }
  }

  async #readJournal(groupId: string): Promise<string> {
    const path = `/groups/${groupId}/journal?limit=${JOURNAL_ENTRIES_MAX}`;
    return formatJournal((await this.#instances.get<JournalResponse>(path)).entries);
  }

  async #strike(
    { kind, lengthsMs }: HeadgateFault,
    round: number,
    runs: readonly CaseRun[],
  ): Promise<void> {
    const lengthMs = lengthsMs[round];
    if (kind === 'none' || lengthMs === undefined) return;
    await sleep(FAULT_DELAY_MS);
    const deployment = {
      instances: this.#instances,
      upstream: this.#brokers.upstream,
      start: (...hosts: readonly string[]) => this.#startHeadgate(...hosts),
      removePlaceholders: async () => {
        const names = runs.filter(({ spec }) => spec.mode !== 'kafka').map(({ spec }) => spec.id);
        await Promise.all(
          names.map((name) => this.#testbed.host().call('removePlaceholder', { name })),
        );
      },
      report: (type: FaultStep) => {
        for (const run of runs) run.record({ type, at: Date.now() });
      },
    };
    await injectFault(deployment, kind, lengthMs);
  }

  #startHeadgate(...hosts: readonly string[]): Promise<void> {
    return this.#release === undefined
      ? this.#instances.start(...hosts)
      : this.#instances.startReleased(this.#release, ...hosts);
  }
}
