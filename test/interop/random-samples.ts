/** The random topologies of `RandomDsl.java`, with the topics that Kafka's classes would create. */

import { expect } from 'chai';
import type { Topology } from '../../machines/model/topology.ts';
import { copartitionedTopics } from '../../machines/topology/topology.ts';
import { oracleScript, run } from '../support/oracle.ts';

export type Counts = Readonly<Record<string, number>>;
/** A line of `RandomTopologies.java`. */
export type Sample = {
  readonly seed: number;
  readonly steps: readonly string[];
  readonly sources: Counts;
  readonly lateMatches: Counts;
  readonly topology: Topology;
  readonly classic: Counts | null;
  readonly broker: Counts | null;
};

export const label = ({ seed, steps, sources }: Sample): string =>
  `seed ${seed}: ${steps.join(' ')} ${JSON.stringify(sources)}`;

export const hasPatterns = ({ lateMatches }: Sample): boolean =>
  Object.keys(lateMatches).length > 0;

/** Leaves out the seeds whose topology the DSL rejects. */
export async function sampleTopologies(
  firstSeed: number,
  count: number,
): Promise<readonly Sample[]> {
  const args = [oracleScript, 'tool', 'RandomTopologies', `${firstSeed}`, `${count}`];
  const { code, output } = await run('bash', args, { timeoutMs: 580_000 });
  expect(code, output.slice(-3_000)).to.equal(0);
  return output.split('\n').flatMap((line) => (line.startsWith('{') ? JSON.parse(line) : []));
}

/** Checks explicit counts, copartitioning and changelog sizes, independently of Headgate's sizing. */
export function isValid({ topology, sources }: Sample, internal: Counts): boolean {
  const countOf = (name: string): number => internal[name] ?? sources[name] ?? Number.NaN;
  return topology.subtopologies.every((subtopology) => {
    const { sourceTopics, repartitionSourceTopics, stateChangelogTopics } = subtopology;
    const inputs = [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)];
    const tasks = Math.max(...inputs.map(countOf));
    return (
      repartitionSourceTopics.every(({ name, partitions }) =>
        [0, countOf(name)].includes(partitions),
      ) &&
      stateChangelogTopics.every(({ name }) => countOf(name) === tasks) &&
      subtopology.copartitionGroups.every(
        (group) => new Set(copartitionedTopics(subtopology, group).map(countOf)).size <= 1,
      )
    );
  });
}
