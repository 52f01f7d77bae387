import { Counter, type Registry } from 'prom-client';
import { addLabelledGauge } from './gauges.ts';

export type RelayOutcome = 'relayed' | 'lost' | 'unavailable';

export type RelayStatistics = {
  /** The totals since startup. */
  requests(): Readonly<Record<RelayOutcome, number>>;
  peers(): { readonly connected: number; readonly unreachable: number };
};

/** Registers the metrics of the traffic between instances. */
export function addRelayMetrics(registry: Registry, statistics: RelayStatistics): void {
  new Counter({
    name: 'headgate_relay_requests_total',
    help: 'Kafka requests for shards that this instance does not serve, by outcome',
    labelNames: ['outcome'],
    registers: [registry],
    collect() {
      this.reset();
      for (const [outcome, total] of Object.entries(statistics.requests()))
        this.inc({ outcome }, total);
    },
  });
  addLabelledGauge(
    registry,
    {
      name: 'headgate_peers',
      help: 'Other live instances, by the state of the connection to them',
      label: 'state',
      values: ['connected', 'unreachable'],
    },
    () => statistics.peers(),
  );
}
