import { defaultAssignorFor } from '../model/assignors.ts';
import type { Behaviour } from '../model/profile.ts';
import type { GroupSettings } from '../model/settings.ts';

export type AssignorChoice = Pick<GroupSettings, 'assignorName' | 'assignorSelected'>;

/**
 * Returns the name of the assignor for the group's next run. An explicitly configured assignor
 * takes precedence. Otherwise, if `defaultAssignorByTopology` is set, the choice depends on whether
 * the topology is stateful.
 *
 * @param subtopologies Empty if the group has no topology yet.
 */
export function assignorInUse(
  { assignorName, assignorSelected }: AssignorChoice,
  behaviour: Pick<Behaviour, 'defaultAssignorByTopology'>,
  subtopologies: readonly { readonly stateChangelogTopics: readonly unknown[] }[],
): string {
  if (assignorSelected || !behaviour.defaultAssignorByTopology) return assignorName;
  return defaultAssignorFor(
    subtopologies.some((subtopology) => subtopology.stateChangelogTopics.length > 0),
  );
}
