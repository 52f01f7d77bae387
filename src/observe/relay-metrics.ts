import { Counter, type Registry } from 'prom-client';
import { addLabelledGauge } from './gauges.ts';

export type RelayOutcome = 'relayed' | 'lost' | 'unavailable';

export type RelayStatistics = {
  /** The totals since startup. */
  requests(): Readonly<Record<RelayOutcome, number>>;
  peers(): { readonly connected: number; readonly unreachable: number };
};

/**
 * Registers the metrics of the traffic between instances, and returns a function that sets their
 * source. They stay at zero with a local store.
 */
export function addRelayMetrics(registry: Registry): (source: RelayStatistics) => void {
  let statistics: RelayStatistics = {
    requests: () => ({ relayed: 0, lost: 0, unavailable: 0 }),
    peers: () => ({ connected: 0, unreachable: 0 }),
  };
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
  return (source) => {
    statistics = source;
  };
}
