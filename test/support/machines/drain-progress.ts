import { computeDrainProgress } from '../../../machines/drain/progress.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';

export const drainProgress = (...args: Parameters<typeof computeDrainProgress>) =>
  runToCompletion(computeDrainProgress(...args));
