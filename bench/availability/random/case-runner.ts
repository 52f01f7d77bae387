import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { JournalResponse } from '../../../src/admin/views.ts';
import { formatJournal } from '../../../src/cli/output/journal.ts';
import { formatCursor, JOURNAL_START } from '../../../src/history/journal-cursor.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../../test/support/ha/instance-set.ts';
import { mainFile } from '../../../test/support/headgate-process.ts';
import { releasedMainFile } from '../../../test/support/released-build.ts';
import type { Testbed } from '../testbed.ts';
import type { ApplicationCase, BrokerVersion, HeadgateFault } from './application-case.ts';
import {
  type Brokers,
  startPlaintextBroker,
  startReplicatedBrokers,
  startSecuredBrokers,
} from './brokers.ts';
import { CaseRun, type Environment } from './case-run.ts';
import { type Deployment, injectFault } from './headgate-faults.ts';
import { judge, type Verdict } from './judge.ts';
import { SILENCE_MS_MIN } from './limits.ts';
import type { FaultStep, Observation } from './observation.ts';
import type { Lane } from './overlapping/events.ts';
import { readGrants } from './overlapping/find-stalls.ts';
import { Fleet } from './overlapping/fleet.ts';
import { readRemovals } from './overlapping/live-removals.ts';
import { findRefusals } from './overlapping/refusals.ts';
import { RowTable } from './overlapping/row-table.ts';
import { awaitHealth, runEvents } from './overlapping/run-events.ts';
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
  /** Why the machine was too slow to judge the case. Such a case has neither passed nor failed. */
  readonly voidReason?: string;
};

export type RunnerOptions = {
  /** The last release replaces the Headgate of this checkout. */
  readonly isReleased?: boolean;
  /** Three brokers with TLS, SASL and ACLs replace the plaintext broker. */
  readonly isSecured?: boolean;
  /** Three plaintext brokers replace it, as the fault `overlapping` needs. */
  readonly isReplicated?: boolean;
  /** Keeps the logs, journals and observations of the cases that pass too. */
  readonly keepsAllLogs?: boolean;
};

/** Runs applications through HAProxy and three Headgate instances. */
export class CaseRunner {
  readonly #testbed: Testbed;
  readonly #instances: InstanceSet;
  readonly #brokers: Brokers;
  readonly #isReleased: boolean;
  readonly #keepsAllLogs: boolean;
  #hasFailures = false;
  /** False until a batch has ended, so that an error or an interruption keeps the logs too. */
  #isComplete = false;

  private constructor(brokers: Brokers, instances: InstanceSet, options: RunnerOptions) {
    this.#testbed = brokers.testbed;
    this.#brokers = brokers;
    this.#instances = instances;
    this.#isReleased = options.isReleased ?? false;
    this.#keepsAllLogs = options.keepsAllLogs ?? false;
  }

  /** @param keep The folder in which the logs are kept. */
  static async create(
    keep: string,
    version: BrokerVersion,
    options: RunnerOptions = {},
  ): Promise<CaseRunner> {
    const { isSecured, isReplicated } = options;
    const startPlaintext = isReplicated ? startReplicatedBrokers : startPlaintextBroker;
    const brokers = await (isSecured ? startSecuredBrokers : startPlaintext)(keep, version);
    const instances = await InstanceSet.create({ flags: brokers.gatewayFlags, hasBalancer: true });
    const runner = new CaseRunner(brokers, instances, options);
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
      mainFile: this.#isReleased ? await releasedMainFile() : mainFile,
      security: this.#brokers.security,
    };
    for (const version of new Set(batch.map(({ clientVersion }) => clientVersion)))
      await this.#testbed.fetchKafka(version);
    for (const { id } of batch) await this.#brokers.authorize(id);
    const results = await (fault.lanes === undefined
      ? this.#runRounds(batch, fault, environment)
      : this.#runOverlapping(batch, fault.lanes, environment));
    this.#isComplete = true;
    return results;
  }

  async #runOverlapping(
    specs: readonly ApplicationCase[],
    lanes: readonly Lane[],
    environment: Environment,
  ): Promise<CaseResult[]> {
    const { cluster } = this.#brokers;
    if (cluster === undefined)
      throw new Error('The fault "overlapping" needs the option isReplicated');
    const addresses = { brokers: cluster.bootstrap, headgate: environment.bootstrap };
    const fleet = new Fleet(this.#testbed, addresses);
    const runs = specs.map(
      (spec, index) => new CaseRun(spec, index, { ...environment, hosting: fleet }),
    );
    const groups = runs.map((run) => ({ run, table: new RowTable(run, this.#testbed, fleet) }));
    const { errors, attempt } = attempts();
    // This process carries all connections, so its own delay is a silence that no event explains.
    const delay = monitorEventLoopDelay();
    try {
      await fleet.launch(runs);
      await Promise.all(
        groups.map(({ run, table }) =>
          attempt(run, async () => {
            await table.load();
            await run.setUp();
            await table.awaitCommit();
          }),
        ),
      );
      await Promise.all(groups.map(({ run, table }) => attempt(run, () => table.startChanges())));
      delay.enable();
      const stage = { cluster, deployment: this.#deploymentOf(runs), fleet, runs };
      const events =
        errors.size === 0
          ? runEvents(lanes, stage)
          : Promise.reject(new Error('No event ran, because the setup of a case failed.'));
      await events.catch(() => {});
      delay.disable();
      const delayMs = Math.round(delay.max / 1e6);
      const voidReason =
        delayMs >= SILENCE_MS_MIN ? `The proxies stalled for ${delayMs} ms.` : undefined;
      return await Promise.all(
        groups.map(async ({ run, table }) => {
          await attempt(run, async () => {
            await table.stopChanges();
            await events;
            await run.operate(events, 0, 1);
            await table.awaitCommit();
            await table.readTopics();
            await table.readStores('store');
            await awaitHealth(this.#instances, run.spec.id);
            await fleet.drainOldest(run);
            await run.operate(events, 1);
            await table.readStores('drainedStore');
          });
          return this.#finish(run, errors.get(run), voidReason);
        }),
      );
    } finally {
      fleet.destroy();
    }
  }

  async #runRounds(
    specs: readonly ApplicationCase[],
    fault: HeadgateFault,
    environment: Environment,
  ): Promise<CaseResult[]> {
    const runs = specs.map((spec, index) => new CaseRun(spec, index, environment));
    const { errors, attempt } = attempts();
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
    return results;
  }

  async destroy(): Promise<void> {
    writeFileSync(this.#testbed.logFile('headgate'), `${this.#instances.log.join('\n')}\n`);
    this.#testbed.isInterrupted = true;
    await Promise.all([this.#brokers.stop(), this.#instances.destroy()]);
    if (this.#isComplete && !this.#hasFailures && !this.#keepsAllLogs)
      rmSync(this.logDir, { recursive: true, force: true });
  }

  async #finish(run: CaseRun, error: string | undefined, voidReason?: string): Promise<CaseResult> {
    const { spec } = run;
    const journalError = await this.#recordJournal(run).catch(errorMessage);
    // The run records more until it is torn down, and the summary must count only what was judged.
    const observations = [...run.observations];
    const verdict = judge(spec, observations);
    const failures = [error, journalError].flatMap((text) => text ?? []);
    if (spec.headgateFault.kind === 'overlapping')
      failures.push(...findRefusals(this.logDir, spec.id));
    const violations = [...verdict.violations, ...failures];
    for (const violation of violations) run.log(violation);
    const hasFailed = violations.length > 0 || voidReason !== undefined;
    this.#hasFailures ||= hasFailed;
    if (hasFailed || this.#keepsAllLogs) {
      writeCase(join(this.logDir, `${spec.id}.json.gz`), {
        spec,
        observations,
        failures,
        voidReason,
      });
      const journal = await this.#readJournal(spec.id).catch(errorMessage);
      writeFileSync(this.#testbed.logFile(`${spec.id}-journal`), journal);
    }
    await run.tearDown();
    return { ...verdict, violations, spec, observations, ...(voidReason && { voidReason }) };
  }

  /** Records the removals and grants. No client can tell why it was removed, and a survival case may be removed for other reasons. */
  async #recordJournal(run: CaseRun): Promise<undefined> {
    const isOverlapping = run.spec.headgateFault.kind === 'overlapping';
    if (!run.spec.hasTakeoverTimeout && !isOverlapping) return;
    let after: string | undefined = formatCursor(JOURNAL_START);
    while (after !== undefined) {
      const query = new URLSearchParams({ after, limit: `${JOURNAL_ENTRIES_MAX}` });
      const page: JournalResponse = await this.#instances.get(
        `/groups/${run.spec.id}/journal?${query}`,
      );
      for (const removal of readSilentRemovals(page.entries)) run.record(removal);
      if (isOverlapping)
        for (const fact of [...readRemovals(page.entries), ...readGrants(page.entries)])
          run.record(fact);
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
    if (kind === 'none' || kind === 'overlapping' || lengthMs === undefined) return;
    await sleep(FAULT_DELAY_MS);
    await injectFault(this.#deploymentOf(runs), kind, lengthMs);
  }

  #deploymentOf(runs: readonly CaseRun[]): Deployment {
    return {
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
  }

  async #startHeadgate(...hosts: readonly string[]): Promise<void> {
    // An instance that starts now would outlive the run.
    if (this.#testbed.isInterrupted) throw new Error('The run was interrupted');
    return this.#isReleased
      ? this.#instances.startReleased(...hosts)
      : this.#instances.start(...hosts);
  }
}

/** Keeps the first error of each run, and skips that run's later steps. */
function attempts(): {
  readonly errors: ReadonlyMap<CaseRun, string>;
  attempt(run: CaseRun, step: () => Promise<void>): Promise<void>;
} {
  const errors = new Map<CaseRun, string>();
  return {
    errors,
    async attempt(run, step) {
      if (!errors.has(run)) await step().catch((error) => errors.set(run, errorMessage(error)));
    },
  };
}
