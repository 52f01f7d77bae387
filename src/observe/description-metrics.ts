import { Counter, type Registry } from 'prom-client';

export type PluginOperation = 'set' | 'get' | 'delete';

export type DescriptionMetrics = {
  pluginCalled(operation: PluginOperation, outcome: 'success' | 'error'): void;
  /** Counts one run of the periodic cleanup. */
  cleanupCycle(): void;
  /** Counts an expired group that may have a description to delete. */
  cleanupEligible(): void;
};

/** Registers the counters for topology descriptions (KIP-1331). */
export function descriptionMetrics(registry: Registry): DescriptionMetrics {
  const counter = (name: string, help: string, labelNames: readonly string[] = []) =>
    new Counter({
      name: `headgate_description_${name}_total`,
      help,
      labelNames,
      registers: [registry],
    });
  const calls = counter('operations', 'Operations on topology descriptions', [
    'operation',
    'outcome',
  ]);
  for (const operation of ['set', 'get', 'delete']) {
    for (const outcome of ['success', 'error']) calls.inc({ operation, outcome }, 0);
  }
  const cycles = counter('cleanup_cycles', 'Description cleanup cycles in standalone mode');
  const eligible = counter('cleanup_groups', 'Expired groups found with a description to delete');
  return {
    pluginCalled: (operation, outcome) => calls.inc({ operation, outcome }),
    cleanupCycle: () => cycles.inc(),
    cleanupEligible: () => eligible.inc(),
  };
}
