import { Counter, type Registry } from 'prom-client';

export type PluginOperation = 'set' | 'get' | 'delete';

export type DescriptionMetrics = {
  pluginCalled(operation: PluginOperation, outcome: 'success' | 'error'): void;
  cleanupCycle(): void;
  cleanupEligible(): void;
};

/** Registers the counters of KIP-1331. */
export function descriptionMetrics(registry: Registry): DescriptionMetrics {
  const counter = (name: string, help: string) =>
    new Counter({
      name: `streams_group_topology_description_${name}_count`,
      help,
      registers: [registry],
    });
  const outcomes = (operation: PluginOperation) => ({
    success: counter(`${operation}_success`, `Successful attempts to ${operation} a description`),
    error: counter(`${operation}_error`, `Failed attempts to ${operation} a description`),
  });
  const calls = { set: outcomes('set'), get: outcomes('get'), delete: outcomes('delete') };
  const cycles = counter('cleanup_cycle', 'Description cleanup cycles in standalone mode');
  const eligible = counter('cleanup_eligible', 'Expired groups found with a description to delete');
  return {
    pluginCalled: (operation, outcome) => calls[operation][outcome].inc(),
    cleanupCycle: () => cycles.inc(),
    cleanupEligible: () => eligible.inc(),
  };
}
