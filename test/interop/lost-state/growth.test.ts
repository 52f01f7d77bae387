import { extendedSuite } from '../../support/extended.ts';
import * as cases from './growth-cases.ts';
import { concurrently, useSite } from './site.ts';
import { VARIANTS } from './variants.ts';

const [DIRECT, GATEWAY] = [
  { mode: 'direct', guarantee: 'exactly-once' },
  { mode: 'gateway', guarantee: 'at-least-once' },
] as const;

extendedSuite('real applications whose topics grow, on Kafka 4.4.0', () => {
  const site = useSite({ version: '4.4.0' });
  const { WHILE_RUNNING, DURING_STOP, IDLE, RESET, DELETED, KILLED, GLOBAL_TABLE_MOVES } = cases;
  concurrently([
    ...[WHILE_RUNNING, DURING_STOP, IDLE, RESET, DELETED].flatMap((test) =>
      [DIRECT, GATEWAY].map((variant) => cases.growthTest(site, test, variant)),
    ),
    ...VARIANTS.filter(({ guarantee }) => guarantee === 'at-least-once').map((variant) =>
      cases.growthTest(site, KILLED, variant),
    ),
    ...VARIANTS.filter(({ mode }) => mode === 'direct').map((variant) =>
      cases.growthTest(site, GLOBAL_TABLE_MOVES, variant),
    ),
  ]);
});

// Its OffsetFetch has neither a member id nor a list of groups.
extendedSuite('real applications whose input grows, on Kafka 2.8.2', () => {
  const site = useSite({ version: '2.8.2' });
  concurrently(
    [DIRECT, GATEWAY].map((variant) => cases.growthTest(site, cases.DURING_STOP, variant)),
  );
});
