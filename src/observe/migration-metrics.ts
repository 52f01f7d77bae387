import { Counter, type Registry } from 'prom-client';
import { addGauge, addLabelledGauge } from './gauges.ts';

const PHASES = ['TakingOver', 'Hosted', 'HandingBack'] as const;
const OPERATIONS = ['takeover', 'hand_back'] as const;
const OUTCOMES = ['completed', 'aborted'] as const;

export type MigrationSource = {
  /** Returns the groups that a streams member is waiting to join or that have classic members. */
  inProgress(): readonly { readonly phase: string; readonly isBlocked: boolean }[];
  onResult: (operation: (typeof OPERATIONS)[number], outcome: (typeof OUTCOMES)[number]) => void;
};

export function addMigrationMetrics(registry: Registry, source: MigrationSource): void {
  addLabelledGauge(
    registry,
    {
      name: 'headgate_migrating_groups',
      help: 'Streams groups with classic members, by migration phase',
      label: 'phase',
      values: PHASES,
    },
    () => {
      const counts: Record<string, number> = {};
      for (const { phase } of source.inProgress()) counts[phase] = (counts[phase] ?? 0) + 1;
      return counts;
    },
  );
  addGauge(
    registry,
    { name: 'headgate_blocked_migrations', help: 'Groups whose takeover or hand-back is blocked' },
    () => source.inProgress().filter(({ isBlocked }) => isBlocked).length,
  );
  const results = new Counter({
    name: 'headgate_migrations_total',
    help: 'Takeovers and hand-backs that have ended, by outcome',
    labelNames: ['operation', 'outcome'],
    registers: [registry],
  });
  for (const operation of OPERATIONS)
    for (const outcome of OUTCOMES) results.inc({ operation, outcome }, 0);
  source.onResult = (operation, outcome) => results.inc({ operation, outcome });
}
