/** Types and text helpers for findings. A finding is one item in a group's diagnosis. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import type { TopicCreatorPort } from '../../../../actors/ports.ts';
import type { MemberRef, Wait } from '../../../../machines/explain/events.ts';
import type { DrainProgress } from '../../../../machines/model/drain.ts';
import type { LimitsView } from '../../../../machines/model/group-limits.ts';
import type { Member } from '../../../../machines/model/member.ts';
import type { Behaviour } from '../../../../machines/model/profile.ts';
import type { GroupSettings } from '../../../../machines/model/settings.ts';
import type { Blocker } from '../../../gateway/migration/status.ts';
import type { Refusal } from '../../../history/join-refusals.ts';
import type { MemberNames } from '../../../history/member-names.ts';
import { whoText } from '../../../history/wait-text.ts';
import type { AdminDependencies, InspectedShard } from '../../dependencies.ts';
import type { Finding } from '../types.ts';
import { causesFirst, type Place } from './finding-order.ts';
import type { Observations } from './group-observer.ts';

export { bySeverity } from './finding-order.ts';

export type DiagnosisInput = GroupView & {
  readonly settings: GroupSettings;
  /** The standbys that each task would have if no custom store ruled them out. */
  readonly askedStandbys?: number;
  readonly timers: Pick<InspectedShard['timers'], 'elapsedMs' | 'remainingMs'>;
  readonly topics: AdminDependencies['topics'];
  readonly limits: LimitsView | undefined;
  readonly topicCreator: Pick<TopicCreatorPort, 'failures'>;
  /** The member that requested a shutdown, if it has left and so has no name in the group. */
  readonly departedRequester: MemberRef | undefined;
  readonly migrationBlockers?: readonly Blocker[] | undefined;
  readonly drains: DrainProgress;
  readonly drainExpiryMs: number;
  readonly observed?: Observations | undefined;
  readonly refusal?: Refusal | undefined;
  readonly behaviour: Behaviour;
  readonly isStandalone?: boolean;
  readonly nowMs: number;
};

export type Context = DiagnosisInput & { readonly names: MemberNames };

/** A finding before its lists are shortened and its members are named. */
export type Draft = Pick<Finding, 'kind' | 'severity' | 'text'> & {
  readonly sortAs?: Place | undefined;
  /** When the fault began. An outage does not explain an older one. */
  readonly sinceMs?: number | undefined;
  readonly advice?: string | undefined;
  readonly members?: readonly { readonly memberId: string; readonly name?: string }[];
  readonly tasks?: readonly string[];
  readonly remainingMs?: number | undefined;
  /** What the journal records of this finding during a rebalance. */
  readonly waits?: readonly Wait[];
};

export const LISTED_MAX = 20;

/** What the wording of a finding needs under either protocol. */
export type Naming = { readonly names: Pick<MemberNames, 'nameOf'>; readonly nowMs: number };

export function toFindings(drafts: readonly (Draft | undefined)[], naming: Naming): Finding[] {
  return drafts
    .filter((draft) => draft !== undefined)
    .sort(causesFirst)
    .map((draft) => toFinding(draft, naming));
}

function toFinding(draft: Draft, { names, nowMs }: Naming): Finding {
  const { kind, severity, text, advice = null, members = [], tasks = [], remainingMs } = draft;
  return {
    kind,
    severity,
    text,
    advice,
    members: members
      .slice(0, LISTED_MAX)
      .map(({ memberId, name = names.nameOf(memberId) }) => ({ memberId, name })),
    tasks: [...new Set(tasks.slice(0, LISTED_MAX))],
    deadlineAtMs: remainingMs === undefined ? null : Math.round(nowMs + remainingMs),
  };
}

/** Returns "a", "a and b" or "a and 2 other members". */
export function who(members: readonly Pick<Member, 'memberId'>[], context: Context): string {
  return whoText(named(members, context));
}

/** Names up to two members, or else the first, for a wait. */
export function named(
  members: readonly Pick<Member, 'memberId'>[],
  { names }: Context,
): Pick<Wait, 'names' | 'others'> {
  const first = members.slice(0, 2).map(({ memberId }) => names.labelOf(memberId));
  return members.length <= 2
    ? { names: first }
    : { names: first.slice(0, 1), others: members.length - 1 };
}

/** Returns how much later than usual the member may report, because its thread is slow. */
export function reportDelayMs(memberId: string | undefined, { group, observed }: Context): number {
  return observed?.reportDelayMs(group.members.get(memberId ?? '')) ?? 0;
}

/** Rounds more coarsely than `formatAge`, because consoles reload whenever a finding's text changes. */
export function duration(ms: number): string {
  const seconds = Math.max(1, Math.round(ms / 1_000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  const hours = Math.round(seconds / 3_600);
  return hours < 72 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}

export function toClause(sentence: string): string {
  return sentence.replace(/^[A-Z](?=[a-z ])/, (letter) => letter.toLowerCase());
}
