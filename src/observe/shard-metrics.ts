import type { Registry } from 'prom-client';
import type { ShardStatus } from '../../actors/group-coordinator.ts';
import type { ShardState } from '../../machines/charts/shard-machine.ts';
import type { GroupState } from '../../machines/model/group.ts';
import { addGauge, addLabelledGauge } from './gauges.ts';

/** The group types of ListGroups. The consumer and share counts are always 0. */
const PROTOCOLS = ['classic', 'consumer', 'share', 'streams'] as const;
const GROUP_STATES: readonly GroupState[] = [
  'Empty',
  'NotReady',
  'Assigning',
  'Reconciling',
  'Stable',
  'Dead',
];
const SHARD_STATES: readonly ShardState[] = [
  'initial',
  'loading',
  'active',
  'failed',
  'unloaded',
  'closed',
];

/** Registers the gauges that are sums over all shards. */
export function addShardMetrics(registry: Registry, shards: () => readonly ShardStatus[]): void {
  const sum = (count: (status: ShardStatus) => number) =>
    shards().reduce((total, status) => total + count(status), 0);
  addLabelledGauge(
    registry,
    { name: 'headgate_groups', help: 'Groups by protocol', label: 'protocol', values: PROTOCOLS },
    () => ({
      streams: sum(({ groups }) => groups),
      classic: sum(({ simpleGroups }) => simpleGroups),
    }),
  );
  addLabelledGauge(
    registry,
    {
      name: 'headgate_streams_groups',
      help: 'Streams groups by state',
      label: 'state',
      values: GROUP_STATES,
    },
    () =>
      Object.fromEntries(
        GROUP_STATES.map((state) => [state, sum(({ groupsByState }) => groupsByState[state])]),
      ),
  );
  addLabelledGauge(
    registry,
    { name: 'headgate_shards', help: 'Shards by state', label: 'state', values: SHARD_STATES },
    () =>
      Object.fromEntries(
        SHARD_STATES.map((state) => [state, sum((shard) => Number(shard.state === state))]),
      ),
  );
  addGauge(registry, { name: 'headgate_members', help: 'Members of streams groups' }, () =>
    sum(({ members }) => members),
  );
  addGauge(
    registry,
    {
      name: 'headgate_offsets',
      help: 'Committed offsets stored locally; excludes offsets that a gateway forwards',
    },
    () => sum(({ committedOffsets }) => committedOffsets),
  );
  addGauge(
    registry,
    { name: 'headgate_queued_events', help: 'Messages queued in shard mailboxes' },
    () => sum(({ queued }) => queued),
  );
}
