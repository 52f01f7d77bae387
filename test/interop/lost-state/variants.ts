/** Turns a scenario into a test of an application with one mode and one guarantee. */

import { RoundApplication, type Variant } from './round-application.ts';
import type { Scenario } from './scenarios.ts';
import type { ConcurrentTest, Site } from './site.ts';

/** Neighbours differ in the guarantee. */
export const VARIANTS: readonly Variant[] = [
  { mode: 'direct', guarantee: 'at-least-once' },
  { mode: 'gateway', guarantee: 'exactly-once' },
  { mode: 'gateway', guarantee: 'at-least-once' },
  { mode: 'direct', guarantee: 'exactly-once' },
];

export function nth<T>(items: readonly T[], index: number): T {
  return items[index % items.length] as T;
}

export function testOf(
  site: () => Site,
  { id, title, version }: Pick<Scenario, 'id' | 'title' | 'version'>,
  variant: Variant,
  outcome: string,
  check: (app: RoundApplication) => Promise<void>,
): ConcurrentTest {
  const applicationId = `${id}-${variant.mode}-${variant.guarantee}`;
  return {
    title: `${outcome} when ${title} (${applicationId})`,
    async run() {
      const app = new RoundApplication(applicationId, site(), variant, version);
      try {
        await check(app);
      } catch (error) {
        console.log(`      ${app.id} failed: ${error}\n${app.problems().join('\n')}`);
        throw error;
      } finally {
        await app.stop();
      }
    },
  };
}
