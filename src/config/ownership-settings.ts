import { int } from './setting.ts';

/** How instances that share a Kafka store detect failures. See docs/high-availability.md. */
export const ownershipSettings = {
  'ha.session.timeout.ms': int(
    10_000,
    { min: 1_000, max: 300_000 },
    'With store=kafka, how long an instance may be silent before the other instances take over its shards.',
  ),
  'ha.heartbeat.interval.ms': int(
    250,
    { min: 10, max: 100_000 },
    'With store=kafka, how often an instance renews its lease and checks whether instances have joined or left.',
  ),
} as const;
