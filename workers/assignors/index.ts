/**
 * The built-in assignors. See docs/reference/assignors.md for their goals, and ../buffer/layout.ts for the
 * arrays and terms that they share.
 */

import { ALGORITHMS, type Workspace } from '../buffer/layout.ts';
import { assignBalanced } from './balanced/balanced.ts';
import { assignHighlyAvailable } from './highly-available/highly-available.ts';
import { assignAsKafka } from './kafka-sticky/kafka-sticky.ts';
import { assignSticky } from './sticky/sticky.ts';

const IMPLEMENTATIONS: Readonly<
  Record<(typeof ALGORITHMS)[number], (workspace: Workspace) => void>
> = {
  sticky: assignSticky,
  balanced: assignBalanced,
  highly_available: assignHighlyAvailable,
  kafka_sticky: assignAsKafka,
};

/**
 * Runs the algorithm that the problem selects and fills the result arrays. The result depends only
 * on the input arrays, never on earlier contents of the result or scratch arrays.
 */
export function runAlgorithm(workspace: Workspace): void {
  const name = ALGORITHMS[workspace.stats.algorithm];
  if (name === undefined) {
    throw new Error(`Cannot assign tasks: unknown algorithm index ${workspace.stats.algorithm}`);
  }
  IMPLEMENTATIONS[name](workspace);
}
