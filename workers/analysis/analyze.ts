import type { InputAndResult } from '../buffer/layout.ts';
import { explainMoves } from './explain.ts';
import { takeFigures } from './quality.ts';
import { tallyRun } from './tally.ts';

/** After a run: says why what moved is where it is, and takes its measures. */
export function analyzeAssignment(dense: InputAndResult): void {
  const tally = tallyRun(dense);
  explainMoves(dense, tally);
  takeFigures(dense, tally);
}
