/**
 * Maps metric names to the older names under which they are also exported if `metrics.legacy.names`
 * is true. Do not add new metrics here.
 */
export const LEGACY_NAMES: Readonly<Record<string, string>> = {
  headgate_build_info: 'build_info',
  headgate_groups: 'group_count',
  headgate_streams_groups: 'streams_group_count',
  headgate_members: 'streams_group_member_count',
  headgate_shards: 'num_partitions',
  headgate_queued_events: 'event_queue_size',
  headgate_offsets: 'offset_count',
  headgate_connections: 'connection_count',
  headgate_placeholders: 'placeholder_count',
  headgate_rebalances_total: 'streams_group_rebalance_count',
  headgate_planned_task_moves_total: 'streams_group_task_move_count',
  headgate_planned_excess_task_moves_total: 'streams_group_excess_task_move_count',
  headgate_planned_stateful_task_moves_total: 'streams_group_stateful_task_move_count',
  headgate_planned_new_replicas_total: 'streams_group_task_copy_count',
  headgate_assignor_fallbacks_total: 'assignor_fallback_count',
  headgate_assignor_idle_exits_total: 'assignor_idle_end_count',
  headgate_offset_commits_total: 'offset_commit_count',
  headgate_offset_deletions_total: 'offset_deletion_count',
  headgate_offset_expirations_total: 'offset_expiration_count',
  headgate_connections_opened_total: 'connection_creation_count',
  headgate_connections_rejected_total: 'connection_refused_count',
  headgate_request_errors_total: 'request_error_count',
  headgate_request_duration_seconds: 'request_time_seconds',
  headgate_event_processing_duration_seconds: 'event_processing_time_seconds',
  headgate_commit_duration_seconds: 'event_purgatory_time_seconds',
  headgate_shard_load_duration_seconds: 'partition_load_time_seconds',
  headgate_assignor_run_duration_seconds: 'background_processing_time_seconds',
  headgate_assignor_queue_duration_seconds: 'background_queue_time_seconds',
  headgate_active_task_spread: 'streams_group_active_task_spread',
  headgate_stateful_task_spread: 'streams_group_stateful_task_spread',
};

/**
 * Default gauges of prom-client that are exported only with `metrics.legacy.names`. Their `_total`
 * suffix wrongly suggests a counter, and each is just the sum of another gauge.
 */
export const LEGACY_PROCESS_METRICS = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
];

/**
 * Appends a copy of each metric under its legacy name. Copying the rendered text guarantees equal
 * values and adds nothing to the cost of recording.
 */
export function withLegacyNames(text: string): string {
  const copies = text
    .trimEnd()
    .split('\n\n')
    .flatMap((family) => {
      const name = /^# HELP (\w+)/.exec(family)?.[1] ?? '';
      const legacyName = LEGACY_NAMES[name];
      if (legacyName === undefined) return [];
      return ['', ...family.split('\n').map((line) => line.replace(name, legacyName))];
    });
  return `${text}${copies.join('\n')}\n`;
}
