/**
 * Findings about the stores that prevent drains. They are `info`, because an application may have
 * such a store on purpose, and then runs correctly for ever.
 */

import { describeStaticLoss } from '../../../../machines/drain/described-stores.ts';
import {
  describeUnmovableStores,
  unmovableStores,
} from '../../../../machines/state/reported-stores.ts';
import { hasStandbyTakeovers } from '../../../../machines/state/takeover-timeout.ts';
import { namesOf } from '../../../../machines/topology/topic-uses.ts';
import { describeUnknownStores } from '../../../description/unknown-stores.ts';
import type { Context, Draft } from './finding.ts';

export function unmovableStore(context: Context): Draft | undefined {
  const { group, settings, behaviour, observed } = context;
  if (!behaviour.drains) return undefined;
  const reported = describeUnmovableStores(
    group.groupId,
    unmovableStores(group, settings),
    settings,
  );
  const obstacle = reported ?? describeStaticLoss(group, observed?.stores, settings);
  if (obstacle === undefined) return undefined;
  const subject = reported === undefined ? "the group's static members" : 'the group';
  const effect =
    reported === undefined && hasStandbyTakeovers(group, settings)
      ? "A restart loses the store too, because the group's takeover timeout moves the tasks of a member that stops."
      : 'Tasks therefore pause when their instance stops.';
  return {
    kind: 'unmovableStore',
    severity: 'info',
    text: `${subject} cannot be drained, because ${obstacle.cause}`,
    advice: `${effect} ${obstacle.remedy}`,
  };
}

export function unknownMovableStore({ group, settings, observed }: Context): Draft | undefined {
  const { groupId, reportCounts, topology } = group;
  if (settings.movableStores === undefined || topology === undefined) return undefined;
  const unknown = describeUnknownStores(settings.movableStores, {
    groupId,
    reportCounts,
    changelogs: [...namesOf(topology, 'changelog')],
    described: observed?.stores?.names,
  });
  return unknown && { kind: 'unknownMovableStore', severity: 'info', ...unknown };
}
