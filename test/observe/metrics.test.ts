import { expect } from 'chai';
import type { ShardStatus } from '../../actors/group-coordinator.ts';
import { QUALITY_METRICS } from '../../machines/model/assignment-analysis.ts';
import { VERSION } from '../../src/lib/version.ts';
import { createMetrics } from '../../src/observe/metrics.ts';

type QualityMetricName = (typeof QUALITY_METRICS)[number];

const noGroups = { Empty: 0, NotReady: 0, Assigning: 0, Reconciling: 0, Stable: 0, Dead: 0 };

function shard(status: Partial<ShardStatus>): ShardStatus {
  return {
    shard: 0,
    state: 'active',
    groups: 0,
    simpleGroups: 0,
    members: 0,
    committedOffsets: 0,
    groupsByState: noGroups,
    queued: 0,
    ...status,
  };
}

/** Returns the sample lines of the metrics whose names start with `name`. */
async function linesOf(text: Promise<string>, name: string): Promise<readonly string[]> {
  return (await text).split('\n').filter((line) => new RegExp(`^${name}(_\\w+)?[ {]`).test(line));
}

describe('createMetrics()', () => {
  it('prints only well-formed comments and samples', async () => {
    const metrics = createMetrics();
    metrics.runtime.assignmentRun('assigned', 12);
    const lines = (await metrics.text()).split('\n').filter((line) => line !== '');
    for (const line of lines) {
      expect(line).to.match(/^(# (HELP|TYPE) \S+ .+|[a-z_]\w*(\{[^}]*\})? [-+\w.]+)$/);
    }
  });

  it('counts custom assignor fallbacks by assignor and reason', async () => {
    const metrics = createMetrics();
    const fallback = { assignor: 'sticky', insteadOf: 'mine', reason: 'anything' } as const;
    for (const fault of ['timeout', 'resting', 'timeout'] as const) {
      metrics.runtime.fallbackUsed({ ...fallback, fault });
    }
    expect(await linesOf(metrics.text(), 'headgate_assignor_fallbacks_total')).to.deep.equal([
      'headgate_assignor_fallbacks_total{assignor="mine",reason="timeout"} 2',
      'headgate_assignor_fallbacks_total{assignor="mine",reason="resting"} 1',
    ]);
  });

  it('counts idle exits of custom assignor processes by assignor and reason', async () => {
    const metrics = createMetrics();
    for (const fault of ['ended', 'memory', 'ended'] as const) {
      metrics.moduleExitedIdle('mine', fault);
    }
    expect(await linesOf(metrics.text(), 'headgate_assignor_idle_exits_total')).to.deep.equal([
      'headgate_assignor_idle_exits_total{assignor="mine",reason="ended"} 2',
      'headgate_assignor_idle_exits_total{assignor="mine",reason="memory"} 1',
    ]);
  });

  it('reports the build version', async () => {
    const lines = await linesOf(createMetrics().text(), 'headgate_build_info');
    expect(lines).to.deep.equal([`headgate_build_info{version="${VERSION}"} 1`]);
  });

  it('reports every group state, including those with no groups', async () => {
    const metrics = createMetrics();
    metrics.watchShards(() => [
      shard({ groups: 3, members: 7, groupsByState: { ...noGroups, Stable: 2, Empty: 1 } }),
      shard({ groups: 1, simpleGroups: 2, members: 1, groupsByState: { ...noGroups, Stable: 1 } }),
    ]);
    expect(await linesOf(metrics.text(), 'headgate_streams_groups')).to.deep.equal([
      'headgate_streams_groups{state="Empty"} 1',
      'headgate_streams_groups{state="NotReady"} 0',
      'headgate_streams_groups{state="Assigning"} 0',
      'headgate_streams_groups{state="Reconciling"} 0',
      'headgate_streams_groups{state="Stable"} 3',
      'headgate_streams_groups{state="Dead"} 0',
    ]);
    expect(await linesOf(metrics.text(), 'headgate_groups')).to.deep.equal([
      'headgate_groups{protocol="classic"} 2',
      'headgate_groups{protocol="consumer"} 0',
      'headgate_groups{protocol="share"} 0',
      'headgate_groups{protocol="streams"} 4',
    ]);
    expect(await linesOf(metrics.text(), 'headgate_members')).to.deep.equal(['headgate_members 8']);
  });

  it('shows shards by state', async () => {
    const metrics = createMetrics();
    metrics.watchShards(() => [shard({}), shard({ state: 'loading', queued: 4 })]);
    expect(await linesOf(metrics.text(), 'headgate_shards')).to.deep.equal([
      'headgate_shards{state="initial"} 0',
      'headgate_shards{state="loading"} 1',
      'headgate_shards{state="active"} 1',
      'headgate_shards{state="failed"} 0',
      'headgate_shards{state="unloaded"} 0',
      'headgate_shards{state="closed"} 0',
    ]);
    expect(await linesOf(metrics.text(), 'headgate_queued_events')).to.deep.equal([
      'headgate_queued_events 4',
    ]);
  });

  it('starts counters at 0 and does not change them on a scrape', async () => {
    const metrics = createMetrics();
    expect(await linesOf(metrics.text(), 'headgate_rebalances_total')).to.deep.equal([
      'headgate_rebalances_total 0',
    ]);
    metrics.runtime.rebalanced();
    metrics.runtime.offsetsCommitted(3);
    metrics.runtime.offsetsCommitted(2);
    await metrics.text();
    expect(await linesOf(metrics.text(), 'headgate_offset_commits_total')).to.deep.equal([
      'headgate_offset_commits_total 5',
    ]);
    expect(await linesOf(metrics.text(), 'headgate_rebalances_total')).to.deep.equal([
      'headgate_rebalances_total 1',
    ]);
  });

  it('reports durations in cumulative buckets', async () => {
    const metrics = createMetrics();
    for (const ms of [0.01, 1, 1.5, 100_000]) metrics.runtime.committed(ms);
    const lines = await linesOf(metrics.text(), 'headgate_commit_duration_seconds');
    expect(lines).to.include.members([
      'headgate_commit_duration_seconds_bucket{le="0.00005"} 1',
      'headgate_commit_duration_seconds_bucket{le="0.001"} 2',
      'headgate_commit_duration_seconds_bucket{le="0.0025"} 3',
      'headgate_commit_duration_seconds_bucket{le="60"} 3',
      'headgate_commit_duration_seconds_bucket{le="+Inf"} 4',
      'headgate_commit_duration_seconds_count 4',
    ]);
    const sum = lines.find((line) => line.startsWith('headgate_commit_duration_seconds_sum'));
    expect(Number(sum?.split(' ')[1])).to.be.closeTo(100.002_51, 1e-9);
  });

  it('splits the time of a run into thread time and queue time', async () => {
    const metrics = createMetrics();
    metrics.runtime.assignmentRun('assigned', 12, 2);
    metrics.runtime.assignmentRun('failed', 30);
    const sums = async (name: string) => linesOf(metrics.text(), `${name}_seconds_(sum|count)`);
    expect(await sums('headgate_assignor_run_duration')).to.deep.equal([
      'headgate_assignor_run_duration_seconds_sum{outcome="assigned"} 0.002',
      'headgate_assignor_run_duration_seconds_count{outcome="assigned"} 1',
      'headgate_assignor_run_duration_seconds_sum{outcome="failed"} 0.03',
      'headgate_assignor_run_duration_seconds_count{outcome="failed"} 1',
    ]);
    expect(await sums('headgate_assignor_queue_duration')).to.deep.equal([
      'headgate_assignor_queue_duration_seconds_sum 0.01',
      'headgate_assignor_queue_duration_seconds_count 1',
    ]);
  });

  it('reports the task moves and spread of target assignments', async () => {
    const metrics = createMetrics();
    const quality = {
      ...(Object.fromEntries(QUALITY_METRICS.map((name) => [name, 0])) as Record<
        QualityMetricName,
        number
      >),
      tagDiversity: [],
    };
    const stateful = { statefulTasks: 4, statefulMoved: 2, copiesBuilt: 3, statefulSpread: 1 };
    metrics.runtime.targetInstalled({
      ...quality,
      ...stateful,
      moved: 5,
      leastMoved: 4,
      activeSpread: 2,
    });
    metrics.runtime.targetInstalled({ ...quality, moved: 1, leastMoved: 2, activeSpread: 3 });
    const lines = await linesOf(metrics.text(), 'headgate_(planned|\\w+_task_spread)');
    expect(lines.filter((line) => !/le="(0|1|\d\d+)"/.test(line))).to.deep.equal([
      'headgate_planned_task_moves_total 6',
      'headgate_planned_excess_task_moves_total 1',
      'headgate_planned_stateful_task_moves_total 2',
      'headgate_planned_new_replicas_total 3',
      'headgate_active_task_spread_bucket{le="2"} 1',
      'headgate_active_task_spread_bucket{le="5"} 2',
      'headgate_active_task_spread_bucket{le="+Inf"} 2',
      'headgate_active_task_spread_sum 5',
      'headgate_active_task_spread_count 2',
      'headgate_stateful_task_spread_bucket{le="2"} 1',
      'headgate_stateful_task_spread_bucket{le="5"} 1',
      'headgate_stateful_task_spread_bucket{le="+Inf"} 1',
      'headgate_stateful_task_spread_sum 1',
      'headgate_stateful_task_spread_count 1',
    ]);
  });

  it('labels requests by API and puts unknown API keys in one series', async () => {
    const metrics = createMetrics();
    for (const key of [88, 88, 3, 999, -5]) metrics.server.requestCompleted(key, 1);
    const lines = await linesOf(metrics.text(), 'headgate_request_duration_seconds_count');
    expect(lines).to.deep.equal([
      'headgate_request_duration_seconds_count{api="StreamsGroupHeartbeat"} 2',
      'headgate_request_duration_seconds_count{api="Metadata"} 1',
      'headgate_request_duration_seconds_count{api="other"} 2',
    ]);
  });

  it('counts connections', async () => {
    const metrics = createMetrics();
    metrics.server.connectionOpened();
    metrics.server.connectionOpened();
    metrics.server.connectionClosed();
    metrics.server.connectionRefused();
    expect(await linesOf(metrics.text(), 'headgate_connections')).to.deep.equal([
      'headgate_connections 1',
      'headgate_connections_opened_total 2',
      'headgate_connections_rejected_total 1',
    ]);
  });

  it('counts errors by API and name, with unknown codes as UNKNOWN_SERVER_ERROR', async () => {
    const metrics = createMetrics();
    for (const code of [25, 25, 113]) metrics.server.recordError('OffsetCommit', code);
    for (const code of [25, 9_999, -1]) metrics.server.recordError('StreamsGroupHeartbeat', code);
    expect(await linesOf(metrics.text(), 'headgate_request_errors_total')).to.deep.equal([
      'headgate_request_errors_total{api="OffsetCommit",error="UNKNOWN_MEMBER_ID"} 2',
      'headgate_request_errors_total{api="OffsetCommit",error="STALE_MEMBER_EPOCH"} 1',
      'headgate_request_errors_total{api="StreamsGroupHeartbeat",error="UNKNOWN_MEMBER_ID"} 1',
      'headgate_request_errors_total{api="StreamsGroupHeartbeat",error="UNKNOWN_SERVER_ERROR"} 2',
    ]);
  });

  it('reports every placeholder state in gateway mode only', async () => {
    const metrics = createMetrics();
    expect(await linesOf(metrics.text(), 'headgate_placeholders')).to.deep.equal([]);
    metrics.watchPlaceholders(
      () =>
        new Map([
          ['joined', 3],
          ['conflict', 1],
        ] as const),
    );
    expect(await linesOf(metrics.text(), 'headgate_placeholders')).to.deep.equal([
      'headgate_placeholders{state="joined"} 3',
      'headgate_placeholders{state="conflict"} 1',
      'headgate_placeholders{state="forbidden"} 0',
      'headgate_placeholders{state="unavailable"} 0',
      'headgate_placeholders{state="fenced"} 0',
    ]);
  });
});
