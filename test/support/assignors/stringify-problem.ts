import { serializeProblem } from '../../../src/problem/write-problem-file.ts';

export function stringifyProblem(...parameters: Parameters<typeof serializeProblem>): string {
  return [...serializeProblem(...parameters)].join('');
}
