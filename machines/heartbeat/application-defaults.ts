/**
 * Keeps an application's number of standbys and its rack-aware tags as its group's defaults.
 *
 * A value changes only when all members that report it agree. For example, a group keeps 1 standby
 * while a rollout replaces members that report 1 with members that report 0, so a canary or a restart
 * of the old version discards no state. The value also outlasts its reporters, because an application
 * that connects through the gateway reports nothing.
 */

import {
  type ApplicationDefaults,
  NO_APPLICATION_DEFAULTS,
  STANDBYS_PROPERTY,
  sameApplicationDefaults,
  TAGS_PROPERTY,
} from '../model/application-defaults.ts';
import type { KeyValue } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { writeGroupMetadata } from '../state/group-metadata.ts';
import { agreedProperties, describeUnreadableProperties } from '../state/reported-properties.ts';
import { forbidsReplicas } from '../state/reported-stores.ts';

/**
 * Brings the group's defaults up to date with its members' reports. Every heartbeat does so, because
 * a removal or a change of `streams.movable.stores` can change the result too.
 */
export function followReportedProperties(builder: DecisionBuilder): void {
  const { group, context } = builder;
  if (group.reportCounts.size === 0) return;
  // A standby would corrupt a shared database. The defaults are dropped, not merely suspended, so
  // that they do not return if the application stops using the library, which reports that store.
  if (forbidsReplicas(group, context.settings)) {
    keepApplicationDefaults(builder, NO_APPLICATION_DEFAULTS, 'Instances may share a custom store');
    return;
  }
  const kept = group.applicationDefaults;
  const {
    numStandbyReplicas = kept.numStandbyReplicas,
    rackAwareAssignmentTags = kept.rackAwareAssignmentTags,
  } = agreedProperties(group);
  const reported = { numStandbyReplicas, rackAwareAssignmentTags };
  keepApplicationDefaults(builder, reported, "The members report the application's properties");
}

/**
 * Stores the defaults if they have changed, and journals each change with the value that takes effect.
 *
 * @param cause A sentence without a full stop.
 */
export function keepApplicationDefaults(
  builder: DecisionBuilder,
  defaults: ApplicationDefaults,
  cause: string,
): void {
  const before = builder.group.applicationDefaults;
  if (sameApplicationDefaults(before, defaults)) return;
  writeGroupMetadata(builder, { applicationDefaults: defaults });
  const { settings } = builder.context;
  for (const [name, field] of [
    [STANDBYS_PROPERTY, 'numStandbyReplicas'],
    [TAGS_PROPERTY, 'rackAwareAssignmentTags'],
  ] as const) {
    const [from, to, used] = [before, defaults, settings].map(
      (values) => String(values[field]) || 'none',
    );
    if (from === to) continue;
    const overridden = used === to ? '' : `, but a config or the server's limit makes it ${used}`;
    builder.explain(`${cause}, so the group's default for ${name} is now ${to}${overridden}`);
  }
}

export function explainUnreadableProperties(
  builder: DecisionBuilder,
  memberId: string,
  clientTags: readonly KeyValue[],
): void {
  for (const text of describeUnreadableProperties(clientTags))
    builder.explain(`${memberId} reported ${text}: the value is ignored`);
}
