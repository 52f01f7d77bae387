import { ALGORITHMS, type Dense } from '../buffer/layout.ts';
import { assignBalanced } from './balanced/balanced.ts';
import { assignHighlyAvailable } from './highly-available/highly-available.ts';
import { assignAsKafka } from './kafka-sticky/kafka-sticky.ts';
import { assignSticky } from './sticky/sticky.ts';

const IMPLEMENTATIONS: Readonly<Record<(typeof ALGORITHMS)[number], (workspace: Dense) => void>> = {
  sticky: assignSticky,
  balanced: assignBalanced,
  highly_available: assignHighlyAvailable,
  kafka_sticky: assignAsKafka,
};

/** Runs the algorithm that the problem names; fills the result arrays, whatever stood in them and in the scratch. */
export function assignDense(workspace: Dense): void {
  const name = ALGORITHMS[workspace.facts.algorithm];
  if (name === undefined)
    throw new Error(`Cannot assign: no algorithm ${workspace.facts.algorithm}`);
  IMPLEMENTATIONS[name](workspace);
}
