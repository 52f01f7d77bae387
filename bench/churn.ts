// `headgate bench churn`: measures heartbeat latency in stable groups while others rebalance.

import type { ChildProcess } from 'node:child_process';
import { Bystanders } from './churn/bystanders.ts';
import {
  type ChurningGroup,
  countSubtopologies,
  createGroups,
  REPLACEMENT_INTERVAL_MS,
  runChurn,
} from './churn/churning-groups.ts';
import {
  countOption,
  formatLegend,
  JSON_OPTION,
  type OptionValues,
  runBench,
  UsageError,
} from './lib/command-line.ts';
import { LoadClient, MAX_MEMBERS } from './lib/load-client.ts';
import type { LoopDelay } from './lib/loop-delay.ts';
import { printResults, type ResultRow } from './lib/output.ts';
import { quantile } from './lib/quantile.ts';
import { measureServerLoop, withServer } from './lib/server-process.ts';

export type ChurnLoad = {
  /** The number of groups that rebalance. */
  readonly groups: number;
  /** Members per rebalancing group. */
  readonly members: number;
  /** Tasks per rebalancing group. Each is stateful and has one standby. */
  readonly tasks: number;
  /** The total number of members in stable groups. Their heartbeats are timed. */
  readonly bystanders: number;
  readonly beatsPerSecond: number;
  /** The duration of each phase. */
  readonly seconds: number;
  /** Each round has a baseline phase and a churn phase. */
  readonly rounds: number;
};

/** The property names are the public keys of `--json`, in which "calm" is the baseline phase. */
export type ChurnResult = ChurnLoad & {
  readonly calmP50Ms: number;
  readonly calmP99Ms: number;
  readonly churnP50Ms: number;
  readonly churnP99Ms: number;
  readonly calmLoopP99Ms: number;
  readonly churnLoopP99Ms: number;
  readonly churnLoopMaxMs: number;
  /** Members replaced per group during the churn phases. */
  readonly events: number;
  /** Members replaced in all groups. Each replacement needs a new assignment. */
  readonly assignments: number;
};

const SERVER_SETTINGS = [
  'group.streams.num.standby.replicas=1',
  // Simulated members restore no state, so warm-up tasks would never finish.
  'group.streams.num.warmup.replicas=0',
];

export function benchChurn(load: ChurnLoad): Promise<ChurnResult> {
  return withServer(SERVER_SETTINGS, async (server, address) => {
    const client = await LoadClient.connect(address);
    await client.createSourceTopic(load.tasks / countSubtopologies(load.tasks));
    const bystanders = await Bystanders.start({
      address,
      members: load.bystanders,
      beatsPerSecond: load.beatsPerSecond,
    });
    try {
      const groups = await createGroups(client, load);
      // Warm up the server's JIT compiler.
      await runChurn(groups, load.seconds);
      return await measureRounds(server, bystanders, groups, load);
    } finally {
      await bystanders.stop();
    }
  });
}

async function measureRounds(
  server: ChildProcess,
  bystanders: Bystanders,
  groups: readonly ChurningGroup[],
  load: ChurnLoad,
): Promise<ChurnResult> {
  const baseline = new PhaseSamples();
  const churn = new PhaseSamples();
  let events = 0;
  for (let round = 0; round < load.rounds; round++) {
    await baseline.measure(server, () => bystanders.measureLatencies(load.seconds));
    await churn.measure(server, async () => {
      const [latenciesMs, replacements] = await Promise.all([
        bystanders.measureLatencies(load.seconds),
        runChurn(groups, load.seconds),
      ]);
      events += replacements;
      return latenciesMs;
    });
  }
  return {
    ...load,
    calmP50Ms: baseline.latencyMs(0.5),
    calmP99Ms: baseline.latencyMs(0.99),
    churnP50Ms: churn.latencyMs(0.5),
    churnP99Ms: churn.latencyMs(0.99),
    calmLoopP99Ms: baseline.loopDelayMs('p99'),
    churnLoopP99Ms: churn.loopDelayMs('p99'),
    churnLoopMaxMs: churn.loopDelayMs('max'),
    events,
    assignments: events * groups.length,
  };
}

/** Collects the samples of one phase over all rounds. */
class PhaseSamples {
  readonly #latenciesMs: number[] = [];
  readonly #loopDelays: LoopDelay[] = [];

  async measure(server: ChildProcess, work: () => Promise<Float64Array>): Promise<void> {
    const { result, loopDelay } = await measureServerLoop(server, work);
    for (const latencyMs of result) this.#latenciesMs.push(latencyMs);
    this.#loopDelays.push(loopDelay);
  }

  latencyMs(fraction: number): number {
    return quantile(this.#latenciesMs, fraction);
  }

  /** Returns the median over the rounds, to exclude a round that other processes disturbed. */
  loopDelayMs(statistic: keyof LoopDelay): number {
    const delaysMs = this.#loopDelays.map((delay) => delay[statistic]);
    return quantile(delaysMs, 0.5);
  }
}

const OPTIONS = {
  groups: countOption(20, 'groups that rebalance', 10_000),
  members: countOption(100, 'members per rebalancing group', MAX_MEMBERS),
  tasks: countOption(1_000, 'tasks per rebalancing group', 100_000),
  bystanders: countOption(1_000, 'total members in stable groups', MAX_MEMBERS),
  rate: countOption(1_000, 'total bystander heartbeats per second', 1_000_000),
  seconds: countOption(5, 'duration of each phase', 3_600),
  rounds: countOption(3, 'pairs of baseline and churn phases', 1_000),
  json: JSON_OPTION,
};

/** Limits on the products of options, such as groups times members, which determine memory use. */
const PRODUCT_LIMITS = [
  { factors: ['groups', 'members'], max: 100_000 },
  { factors: ['groups', 'tasks'], max: 2_000_000 },
  // Every stable group has a task for each partition of the shared source topic.
  { factors: ['bystanders', 'tasks'], max: 100_000_000 },
  { factors: ['rate', 'seconds', 'rounds'], max: 10_000_000 },
] as const;

const LIMIT_LEGEND = formatLegend(
  'Limits:',
  Object.fromEntries(
    PRODUCT_LIMITS.map(({ factors, max }) => [formatProduct(factors), `at most ${max}`]),
  ),
);

const NOTES = `Starts a temporary server and times the heartbeats of bystanders, which are members of stable groups.
In a baseline phase, no group changes. In a churn phase, each rebalancing group replaces a member
every ${REPLACEMENT_INTERVAL_MS} ms. With few CPUs, the latencies include contention between the clients and the server.

${LIMIT_LEGEND}`;

const ROWS: readonly ResultRow<ChurnResult>[] = [
  ['Rebalancing groups', 'groups'],
  ['Members per group', 'members'],
  ['Tasks per group', 'tasks'],
  ['Members replaced', 'assignments'],
  ['Members in stable groups', 'bystanders'],
  ['Heartbeats per second', 'beatsPerSecond'],
  ['Baseline: heartbeat latency p50 (ms)', 'calmP50Ms', 2],
  ['Baseline: heartbeat latency p99 (ms)', 'calmP99Ms', 2],
  ['Baseline: event loop delay p99 (ms)', 'calmLoopP99Ms', 2],
  ['Churn: heartbeat latency p50 (ms)', 'churnP50Ms', 2],
  ['Churn: heartbeat latency p99 (ms)', 'churnP99Ms', 2],
  ['Churn: event loop delay p99 (ms)', 'churnLoopP99Ms', 2],
  ['Churn: event loop delay max (ms)', 'churnLoopMaxMs', 2],
];

function formatProduct(factors: readonly string[]): string {
  return factors.map((name) => `--${name}`).join(' x ');
}

async function main(flags: OptionValues<typeof OPTIONS>): Promise<void> {
  for (const { factors, max } of PRODUCT_LIMITS) {
    const product = factors.map((name) => flags[name]).reduce((a, b) => a * b);
    if (product > max) {
      throw new UsageError(`${formatProduct(factors)} is ${product}, but the limit is ${max}`);
    }
  }
  const { rate, json, ...load } = flags;
  printResults([await benchChurn({ ...load, beatsPerSecond: rate })], ROWS, json);
}

if (process.argv[1] === import.meta.filename) {
  await runBench('churn', { options: OPTIONS, notes: NOTES }, main);
}
