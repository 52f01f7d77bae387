import type { InputAndResult } from '../buffer/layout.ts';
import { explainMoves } from './explain.ts';
import { computeQualityMetrics } from './quality.ts';
import { tallyRun } from './tally.ts';

/** After a run: says why what moved is where it is, and takes its measures. */
export function analyzeAssignment(workspace: InputAndResult): void {
  const tally = tallyRun(workspace);
  explainMoves(workspace, tally);
  computeQualityMetrics(workspace, tally);
}
