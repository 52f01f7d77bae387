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

/** Runs the algorithm that the problem names; fills the result arrays, whatever stood in them and in the scratch. */
export function runAlgorithm(workspace: Workspace): void {
  const name = ALGORITHMS[workspace.stats.algorithm];
  if (name === undefined)
    throw new Error(`Cannot assign: no algorithm ${workspace.stats.algorithm}`);
  IMPLEMENTATIONS[name](workspace);
}
