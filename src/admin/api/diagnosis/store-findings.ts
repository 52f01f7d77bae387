/**
 * Findings about the stores that prevent drains. They are `info`, because an application may have
 * such a store on purpose, and then runs correctly for ever. Only the loss of standbys is a warning.
 */

import type { SettingsPort } from '../../../../actors/ports.ts';
import { NUM_STANDBY_REPLICAS } from '../../../../machines/config/streams-group-configs.ts';
import { quoteForShell } from '../../../../machines/lib/quote-for-shell.ts';
import type { Group } from '../../../../machines/model/group.ts';
import { agreedProperties } from '../../../../machines/state/reported-properties.ts';
import {
  describeUnmovableStores,
  forbidsReplicas,
  hasStoreReports,
  unmovableStores,
} from '../../../../machines/state/reported-stores.ts';
import { namesOf } from '../../../../machines/topology/topic-uses.ts';
import { describeUnknownStores } from '../../../description/unknown-stores.ts';
import type { Context, Draft } from './finding.ts';

/** A group with a custom store drops its application's defaults, so the members' reports replace them here. */
export function askedStandbys(group: Group, settings: SettingsPort): number {
  const configured = settings.group(group.groupId);
  if (!forbidsReplicas(group, configured)) return configured.numStandbyReplicas;
  const reported = { ...group.applicationDefaults, ...agreedProperties(group) };
  return settings.group(group.groupId, reported).numStandbyReplicas;
}

export function unmovableStore(context: Context): Draft | undefined {
  const { group, settings, behaviour, askedStandbys = 0 } = context;
  const { groupId } = group;
  const stores = unmovableStores(group, settings);
  const obstacle = describeUnmovableStores(groupId, stores, settings);
  if (obstacle === undefined) return undefined;
  const custom = describeUnmovableStores(groupId, { ...stores, unlogged: [] }, settings);
  if (custom !== undefined && askedStandbys > 0) {
    const turnOff = `headgate groups config ${quoteForShell(groupId)} --set ${NUM_STANDBY_REPLICAS}=0`;
    return {
      kind: 'unmovableStore',
      severity: 'warning',
      text: `the group's standbys are off, and it cannot be drained, because ${obstacle.cause}`,
      advice: `A task that moves pauses until it is restored. If instances share the store, "${turnOff}" ends this warning. If each has its own copy, allow standbys with: ${custom.command}`,
    };
  }
  const isDescribed = !hasStoreReports(group) && behaviour.restartRemovesMember;
  if (!behaviour.drains && !isDescribed) return undefined;
  const effect = isDescribed
    ? 'An instance that stops keeps its tasks, which pause until it returns with its disk or its session ends. That protects a store on disk, but the topology description does not show whether a store is only in memory.'
    : 'Tasks therefore pause when their instance stops.';
  return {
    kind: 'unmovableStore',
    severity: 'info',
    text: `the group cannot be drained, because ${obstacle.cause}`,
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
    described: observed?.storeNames,
  });
  return unknown && { kind: 'unknownMovableStore', severity: 'info', ...unknown };
}
