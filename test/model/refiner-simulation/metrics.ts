/** The results of a simulation, measured against the ground truth instead of reported offsets. */
export type SimulationMetrics = {
  /** Stateful tasks assigned to a process whose lag exceeded the acceptable lag. */
  coldHandovers: number;
  /** Cold handovers in which no process in the group was caught up. */
  unavoidable: number;
  /** Cold handovers in which the only caught-up state was on disk, not in an assigned task. */
  diskOnly: number;
  /** Tasks that were not running, summed over all ticks. */
  taskTicksNotProcessing: number;
  /** Running tasks that should have a caught-up replica but had none, summed over all ticks. */
  taskTicksUnprotected: number;
  ticks: number;
  refinementSteps: number;
  /** The peak number of concurrent warm-ups. */
  warmupsMax: number;
  /** The peak number of replicas of one task beyond its configured standbys. */
  extraReplicasMax: number;
  /** Warm-ups that were revoked without being promoted. */
  wastedWarmups: number;
};

export const ZERO_METRICS: SimulationMetrics = {
  coldHandovers: 0,
  unavoidable: 0,
  diskOnly: 0,
  taskTicksNotProcessing: 0,
  taskTicksUnprotected: 0,
  ticks: 0,
  refinementSteps: 0,
  warmupsMax: 0,
  extraReplicasMax: 0,
  wastedWarmups: 0,
};

/** Aggregates several simulations: the maximum for `...Max` fields and the sum for the rest. */
export function aggregateMetrics(runs: readonly SimulationMetrics[]): SimulationMetrics {
  const sum = { ...ZERO_METRICS };
  for (const run of runs) {
    for (const name of Object.keys(sum) as (keyof SimulationMetrics)[]) {
      sum[name] = name.endsWith('Max') ? Math.max(sum[name], run[name]) : sum[name] + run[name];
    }
  }
  return sum;
}
