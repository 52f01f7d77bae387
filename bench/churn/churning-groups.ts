// Stateful groups that rebalance continually because their members are replaced.

import { setTimeout as sleep } from 'node:timers/promises';
import {
  expectAccepted,
  type MemberTopology,
  type ScriptedMember,
} from '../../src/client/member.ts';
import { type LoadClient, SOURCE_TOPIC } from '../lib/load-client.ts';

export const REPLACEMENT_INTERVAL_MS = 500;
const MAX_SUBTOPOLOGIES = 10;

export type ChurningGroup = {
  /** The oldest member comes first. */
  readonly members: ScriptedMember[];
  readonly createMember: () => ScriptedMember;
};

/** All subtopologies read the same topic, so their number must divide the task count. */
export function countSubtopologies(tasks: number): number {
  let count = MAX_SUBTOPOLOGIES;
  while (tasks % count !== 0) count--;
  return count;
}

/** Creates the groups and waits until they are stable. */
export async function createGroups(
  client: LoadClient,
  size: { readonly groups: number; readonly members: number; readonly tasks: number },
): Promise<ChurningGroup[]> {
  const groups: ChurningGroup[] = [];
  for (let groupIndex = 0; groupIndex < size.groups; groupIndex++) {
    const groupId = `churn-${groupIndex}`;
    const options = { groupId, topology: createTopology(groupId, countSubtopologies(size.tasks)) };
    const members = Array.from({ length: size.members }, (_, index) =>
      client.createMember(index, options),
    );
    await client.joinAndWaitUntilStable(members);
    groups.push({ members, createMember: () => client.createMember(groupIndex, options) });
  }
  return groups;
}

/** Periodically replaces a member in all groups at once. Returns the replacements per group. */
export async function runChurn(groups: readonly ChurningGroup[], seconds: number): Promise<number> {
  let replacements = 0;
  const endMs = performance.now() + seconds * 1000;
  while (performance.now() + REPLACEMENT_INTERVAL_MS < endMs) {
    await Promise.all([sleep(REPLACEMENT_INTERVAL_MS), ...groups.map(replaceOldestMember)]);
    replacements++;
  }
  return replacements;
}

async function replaceOldestMember({ members, createMember }: ChurningGroup): Promise<void> {
  const replacement = createMember();
  await members.shift()?.leave();
  expectAccepted(await replacement.join(), 'join a group');
  members.push(replacement);
}

function createTopology(groupId: string, subtopologies: number): MemberTopology {
  return {
    epoch: 0,
    subtopologies: Array.from({ length: subtopologies }, (_, index) => ({
      subtopologyId: String(index),
      sourceTopics: [SOURCE_TOPIC],
      sourceTopicRegex: [],
      stateChangelogTopics: [
        {
          name: `${groupId}-${index}-changelog`,
          partitions: 0,
          replicationFactor: 1,
          topicConfigs: [],
        },
      ],
      repartitionSinkTopics: [],
      repartitionSourceTopics: [],
      copartitionGroups: [],
    })),
  };
}
