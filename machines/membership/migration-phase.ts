/** Reads a group's migration phase and executes the transitions of the migration machine. */

import { type MigrationEvent, stepMigration } from '../charts/migration-machine.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import { ApiError, invariant, unreachable } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import type { Migration, MigrationPhase } from '../model/migration.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { groupTombstones } from '../state/tombstones.ts';
import { memberTimerEffects } from './member-timers.ts';

const MEMBER_EVENT = { type: 'MEMBER_EVENT' } as const;

export function phaseOf(group: Group | undefined): MigrationPhase {
  return group === undefined ? 'Upstream' : (group.migration?.phase ?? 'Native');
}

/**
 * Whether the group is moving between the cluster and Headgate, so its assignment must not change.
 */
export function isFrozen({ migration }: Group): boolean {
  return migration !== undefined && stepMigration(migration.phase, MEMBER_EVENT) === undefined;
}

/** @throws ApiError COORDINATOR_LOAD_IN_PROGRESS, which clients of both protocols retry. */
export function rejectIfFrozen(group: Group): void {
  if (isFrozen(group)) throw frozenError(group);
}

export function frozenError(group: Group): ApiError {
  const text = `Group "${group.groupId}" is being migrated (phase ${phaseOf(group)})`;
  return new ApiError('COORDINATOR_LOAD_IN_PROGRESS', text);
}

export function hasClassicMembers({ members }: Group): boolean {
  for (const { classic } of members.values()) if (classic !== undefined) return true;
  return false;
}

/** Whether the group has classic members, or is moving to or from the cluster's coordinator. */
export function isMigrating(group: Group): boolean {
  return group.migration !== undefined && (isFrozen(group) || hasClassicMembers(group));
}

type EventDetails = Partial<Pick<Migration, 'placeholder'>> & {
  /** The journal text, which is used if the phase changes. */
  readonly reason: string;
  /** The phase before this decision, if the decision has created the group. */
  readonly from?: MigrationPhase;
};

/** Sends an event to the migration machine and runs its actions. Returns false if unhandled. */
export function sendMigrationEvent(
  builder: DecisionBuilder,
  event: MigrationEvent,
  details: EventDetails,
): boolean {
  const { group, context } = builder;
  const { groupId } = group;
  const transition = stepMigration(details.from ?? phaseOf(group), event);
  if (transition === undefined) return false;
  const { from, to, actions } = transition;
  if (from !== to) builder.explain(`${details.reason}; migration phase ${from} -> ${to}`);
  for (const action of actions) {
    switch (action) {
      case 'storePhase':
        storePhase(builder, to, details);
        break;
      case 'clearPhase':
        builder.write({ type: 'migration', groupId, value: null });
        break;
      case 'startTimers':
        for (const effect of memberTimerEffects(group, context.settings)) builder.addEffect(effect);
        break;
      case 'stopTimers':
        for (const memberId of group.members.keys())
          builder.addEffect({ type: 'cancelMember', memberId });
        break;
      case 'deleteGroup': {
        const empty = emptyGroupEntry(groupId);
        for (const record of groupTombstones({ ...empty, group })) builder.write(record);
        builder.updateTransient(empty.transient);
        break;
      }
      default:
        unreachable(action);
    }
  }
  return true;
}

function storePhase(builder: DecisionBuilder, phase: MigrationPhase, details: EventDetails): void {
  invariant(phase !== 'Upstream' && phase !== 'Native', 'a derived phase cannot be stored');
  const { groupId, migration } = builder.group;
  const value = {
    phase,
    sinceMs: migration?.phase === phase ? migration.sinceMs : builder.context.nowMs,
    placeholder: details.placeholder ?? null,
  };
  builder.write({ type: 'migration', groupId, value });
}
