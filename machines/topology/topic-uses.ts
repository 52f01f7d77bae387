/** Lists the topics and patterns of a topology, and the role that each has in its subtopology. */

import type { Topology } from '../model/topology.ts';

export type Role =
  'input' | 'input pattern' | 'repartition source' | 'repartition sink' | 'changelog';
export type Use = { readonly name: string; readonly role: Role; readonly subtopologyId: string };

/** Returns the topics and patterns that have one of the roles, or all of them if none is given. */
export function namesOf(topology: Topology, ...roles: readonly Role[]): ReadonlySet<string> {
  const uses = usesOf(topology).filter(({ role }) => roles.length === 0 || roles.includes(role));
  return new Set(uses.map(({ name }) => name));
}

export function usesOf(topology: Topology): readonly Use[] {
  const uses: Use[] = [];
  for (const { subtopologyId, ...lists } of topology.subtopologies) {
    const add = (role: Role, name: string): number => uses.push({ name, role, subtopologyId });
    for (const name of lists.sourceTopics) add('input', name);
    for (const pattern of lists.sourceTopicRegex) add('input pattern', pattern);
    for (const { name } of lists.repartitionSourceTopics) add('repartition source', name);
    for (const name of lists.repartitionSinkTopics) add('repartition sink', name);
    // Nobody writes a source topic that its subtopology reuses as a changelog.
    const sources = new Set(lists.sourceTopics);
    for (const { name } of lists.stateChangelogTopics)
      if (!sources.has(name)) add('changelog', name);
  }
  return uses;
}
