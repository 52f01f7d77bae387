import type { InputAndResult } from '../buffer/layout.ts';
import { explainMoves } from './explain.ts';
import { computeQualityMetrics } from './quality.ts';
import { tallyRun } from './tally.ts';

/** Computes the move reasons and quality metrics of a finished assignment. */
export function analyzeAssignment(workspace: InputAndResult): void {
  const tally = tallyRun(workspace);
  explainMoves(workspace, tally);
  computeQualityMetrics(workspace, tally);
}
