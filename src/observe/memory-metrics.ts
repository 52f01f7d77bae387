import { Counter, type Registry } from 'prom-client';
import type { MemoryBudget } from '../../actors/memory-budget.ts';
import { addGauge } from './gauges.ts';

export function addMemoryMetrics(registry: Registry, budget: MemoryBudget): void {
  addGauge(
    registry,
    {
      name: 'headgate_group_state_bytes',
      help: 'Estimated memory used by the state of all groups',
    },
    () => budget.usedBytes(),
  );
  addGauge(
    registry,
    { name: 'headgate_group_state_limit_bytes', help: 'The memory budget for group state' },
    () => budget.limitBytes,
  );
  new Counter({
    name: 'headgate_group_state_refusals_total',
    help: 'Requests rejected and offset reports ignored because of the memory budget',
    registers: [registry],
    collect() {
      this.reset();
      this.inc(budget.refusals);
    },
  });
}
