import { Counter, collectDefaultMetrics, Gauge, type Metric, Registry } from 'prom-client';
import type { ShardStatus } from '../../actors/group-coordinator.ts';
import type { RuntimeMetrics } from '../../actors/ports.ts';
import type { ShardState } from '../../machines/charts/shard-machine.ts';
import type { ModuleFaultName } from '../../machines/model/assignors.ts';
import type { GroupState } from '../../machines/model/group.ts';
import { VERSION } from '../lib/version.ts';
import { type ApiName, apiByKey } from '../wire/apis.ts';
import { errorName } from '../wire/errors.ts';
import { type DescriptionMetrics, descriptionMetrics } from './description-metrics.ts';
import { SecondsHistogram, type SecondsSeries } from './seconds-histogram.ts';
import { targetMetrics } from './target-metrics.ts';

/** Mirrors the server's metrics port, so that this module does not depend on the server. */
type ServerMetrics = {
  connectionOpened(): void;
  connectionClosed(): void;
  connectionRefused(): void;
  /** Records the time from receiving a complete request to having its response ready. */
  requestCompleted(apiKey: number, ms: number): void;
  /** Counts an error code in a locally generated response, once per distinct code. */
  recordError(api: ApiName, code: number): void;
};

/** The Prometheus metrics of one process. */
export type Metrics = {
  readonly runtime: RuntimeMetrics;
  readonly server: ServerMetrics;
  readonly descriptions: DescriptionMetrics;
  /** Counts a custom assignor process that exited while idle. */
  readonly moduleExitedIdle: (assignor: string, fault: ModuleFaultName) => void;
  /** Sets the source of the shard and group gauges, which is read on every scrape. */
  watchShards(shards: () => readonly ShardStatus[]): void;
  /** Registers the gauge of the gateway's placeholders by state. */
  watchPlaceholders(counts: () => ReadonlyMap<PlaceholderState, number>): void;
  readonly contentType: string;
  /** Renders all metrics in the Prometheus text format. */
  text(): Promise<string>;
};

/** The state of the gateway's placeholder member in an upstream group. */
type PlaceholderState = 'joined' | 'conflict' | 'forbidden' | 'unavailable' | 'fenced';

const PLACEHOLDER_STATES: readonly PlaceholderState[] = [
  'joined',
  'conflict',
  'forbidden',
  'unavailable',
  'fenced',
];
/** The group types of ListGroups. The consumer and share counts are always 0. */
const PROTOCOLS = ['classic', 'consumer', 'share', 'streams'] as const;
/** Every state is exported, even if its count is 0. */
const GROUP_STATES: readonly GroupState[] = [
  'Empty',
  'NotReady',
  'Assigning',
  'Reconciling',
  'Stable',
  'Dead',
];
const SHARD_STATES: readonly ShardState[] = ['initial', 'loading', 'active', 'failed', 'closed'];

/**
 * Creates the metrics registry. Names follow Kafka's, in snake case, and times are in seconds.
 * Kafka's meters are exported as counters, from which Prometheus can compute rates.
 */
export function createMetrics({ processMetrics = true } = {}): Metrics {
  const registry = new Registry();
  if (processMetrics) collectDefaultMetrics({ register: registry });
  new Gauge({
    name: 'build_info',
    help: 'Always 1, labelled with the Headgate version',
    labelNames: ['version'],
    registers: [registry],
  }).set({ version: VERSION }, 1);
  let shards: () => readonly ShardStatus[] = () => [];
  // Take one snapshot per scrape: it visits every group, and the gauges must agree.
  let snapshot: readonly ShardStatus[] = [];
  addShardGauges(registry, () => snapshot);
  return {
    runtime: runtimeMetrics(registry),
    server: serverMetrics(registry),
    descriptions: descriptionMetrics(registry),
    moduleExitedIdle: idleExitCounter(registry),
    watchShards: (source) => {
      shards = source;
    },
    watchPlaceholders: (counts) => addPlaceholderGauge(registry, counts),
    contentType: registry.contentType,
    text: () => {
      snapshot = shards();
      return registry.metrics();
    },
  };
}

function idleExitCounter(registry: Registry): Metrics['moduleExitedIdle'] {
  const exits = new Counter({
    name: 'assignor_idle_end_count',
    help: 'Custom assignor processes that exited while idle, by assignor and reason',
    labelNames: ['assignor', 'reason'],
    registers: [registry],
  });
  return (assignor, reason) => exits.inc({ assignor, reason });
}

function addPlaceholderGauge(
  registry: Registry,
  counts: () => ReadonlyMap<PlaceholderState, number>,
): void {
  new Gauge({
    name: 'placeholder_count',
    help: 'Gateway placeholders in upstream groups, by state',
    labelNames: ['state'],
    registers: [registry],
    collect() {
      const current = counts();
      for (const state of PLACEHOLDER_STATES) this.set({ state }, current.get(state) ?? 0);
    },
  });
}

function addShardGauges(registry: Registry, shards: () => readonly ShardStatus[]): void {
  const sum = (count: (status: ShardStatus) => number) =>
    shards().reduce((total, status) => total + count(status), 0);
  const registers = [registry];
  const addSumGauge = (name: string, help: string, count: (status: ShardStatus) => number) =>
    new Gauge({
      name,
      help,
      registers,
      collect() {
        this.set(sum(count));
      },
    });

  new Gauge({
    name: 'group_count',
    help: 'Groups by protocol',
    labelNames: ['protocol'],
    registers,
    collect() {
      const counts: Record<string, number> = {
        streams: sum(({ groups }) => groups),
        classic: sum(({ simpleGroups }) => simpleGroups),
      };
      for (const protocol of PROTOCOLS) this.set({ protocol }, counts[protocol] ?? 0);
    },
  });
  new Gauge({
    name: 'streams_group_count',
    help: 'Streams groups by state',
    labelNames: ['state'],
    registers,
    collect() {
      for (const state of GROUP_STATES) {
        this.set(
          { state },
          sum(({ groupsByState }) => groupsByState[state]),
        );
      }
    },
  });
  new Gauge({
    name: 'num_partitions',
    help: 'Shards by state',
    labelNames: ['state'],
    registers,
    collect() {
      for (const state of SHARD_STATES)
        this.set(
          { state },
          sum((s) => Number(s.state === state)),
        );
    },
  });
  addSumGauge('streams_group_member_count', 'Members of streams groups', ({ members }) => members);
  const offsetsHelp = 'Committed offsets stored locally; excludes offsets that a gateway forwards';
  addSumGauge('offset_count', offsetsHelp, ({ committedOffsets }) => committedOffsets);
  addSumGauge('event_queue_size', 'Messages queued in shard mailboxes', ({ queued }) => queued);
}

/** Creates a counter whose increment is one addition. prom-client is updated only on a scrape. */
function meter(registry: Registry, name: string, help: string): (count?: number) => void {
  let total = 0;
  new Counter({
    name,
    help,
    registers: [registry],
    collect() {
      this.reset();
      this.inc(total);
    },
  });
  return (count = 1) => {
    total += count;
  };
}

function histogram(
  registry: Registry,
  name: string,
  family: { help: string; labelName?: string },
): SecondsHistogram {
  const created = new SecondsHistogram(name, family);
  // The registry needs only `name` and `get()`, but its types accept only prom-client's classes.
  registry.registerMetric(created as unknown as Metric);
  return created;
}

function runtimeMetrics(registry: Registry): RuntimeMetrics {
  const seconds = (name: string, help: string) => histogram(registry, name, { help }).labelled();
  const processed = seconds(
    'event_processing_time_seconds',
    'Time spent processing messages in one scheduler tick',
  );
  const committed = seconds(
    'event_purgatory_time_seconds',
    'Time from applying a write until it is durable',
  );
  const loaded = seconds('partition_load_time_seconds', 'Time to load a shard');
  const runs = histogram(registry, 'background_processing_time_seconds', {
    help: 'Assignor run time on the worker thread (total time if unknown), by outcome',
    labelName: 'outcome',
  });
  const runsByOutcome = {
    assigned: runs.labelled('assigned'),
    failed: runs.labelled('failed'),
  };
  const queued = seconds(
    'background_queue_time_seconds',
    'Time that an assignor run spends outside its worker thread, including queueing',
  );
  const fallbacks = new Counter({
    name: 'assignor_fallback_count',
    help: 'Fallbacks to a built-in assignor, by custom assignor and reason',
    labelNames: ['assignor', 'reason'],
    registers: [registry],
  });
  return {
    rebalanced: meter(
      registry,
      'streams_group_rebalance_count',
      'Group epoch bumps caused by streams group heartbeats',
    ),
    offsetsCommitted: meter(registry, 'offset_commit_count', 'Offsets in accepted commits'),
    offsetsDeleted: meter(registry, 'offset_deletion_count', 'Offsets deleted by request'),
    offsetsExpired: meter(registry, 'offset_expiration_count', 'Offsets expired'),
    processed: (runMs) => processed.observeMs(runMs),
    committed: (waitMs) => committed.observeMs(waitMs),
    loaded: (ms) => loaded.observeMs(ms),
    fallbackUsed: ({ insteadOf, fault }) => fallbacks.inc({ assignor: insteadOf, reason: fault }),
    assignmentRun: (outcome, ms, threadMs) => {
      runsByOutcome[outcome].observeMs(threadMs ?? ms);
      if (threadMs !== undefined) queued.observeMs(Math.max(0, ms - threadMs));
    },
    targetInstalled: targetMetrics(registry),
  };
}

function serverMetrics(registry: Registry): ServerMetrics {
  let open = 0;
  new Gauge({
    name: 'connection_count',
    help: 'Open client connections',
    registers: [registry],
    collect() {
      this.set(open);
    },
  });
  const opened = meter(registry, 'connection_creation_count', 'Client connections opened');
  const rejected = meter(registry, 'connection_refused_count', 'Client connections rejected');
  const requests = histogram(registry, 'request_time_seconds', {
    help: 'Time from receiving a complete request until its response is ready, by API',
    labelName: 'api',
  });
  const errors = new Counter({
    name: 'request_error_count',
    help: 'Locally generated error responses, by API and error; each distinct error counts once',
    labelNames: ['api', 'error'],
    registers: [registry],
  });
  const byKey = new Map<number, SecondsSeries>();
  const seriesOf = (apiKey: number) => {
    const existing = byKey.get(apiKey);
    if (existing !== undefined) return existing;
    // Clients choose the API key, so unknown keys share one series to bound label cardinality.
    const name = apiByKey(apiKey)?.name;
    const series = requests.labelled(name ?? 'other');
    if (name !== undefined) byKey.set(apiKey, series);
    return series;
  };
  return {
    connectionOpened: () => {
      open++;
      opened();
    },
    connectionClosed: () => {
      open--;
    },
    connectionRefused: () => rejected(),
    requestCompleted: (apiKey, ms) => seriesOf(apiKey).observeMs(ms),
    recordError: (api, code) => errors.inc({ api, error: errorName(code) }),
  };
}
