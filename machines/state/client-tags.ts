/** Finds and describes members that lack the client tags needed for rack-aware assignment. */

import { truncateList } from '../lib/truncate-list.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { KeyValue } from '../model/topology.ts';

/** The key of the rack-aware tags in the group's stored assignment configs. */
export const RACK_AWARE_TAGS_KEY = 'rack.aware.assignment.tags';

/** Reads the rack-aware tags from stored assignment configs. An absent key means no tags. */
export function storedTags(configs: readonly KeyValue[]): readonly string[] {
  const stored = configs.find(({ key }) => key === RACK_AWARE_TAGS_KEY)?.value;
  return stored === undefined ? NO_TAGS : stored.split(',');
}

const NO_TAGS: readonly string[] = [];

type TaggedMember = Pick<Member, 'memberId' | 'clientTags'>;

/** Member ids are generated, so messages also give the client id and the process id. */
type MemberIdentity = Pick<Member, 'memberId' | 'clientId' | 'processId'>;

/** Returns the tags for which the member has no value, preserving their order. */
export function tagsMissingFrom(
  { clientTags }: Pick<TaggedMember, 'clientTags'>,
  tags: readonly string[],
): readonly string[] {
  if (tags.length === 0) return NO_TAGS;
  return tags.filter((tag) => !clientTags.some(({ key }) => key === tag));
}

/** A rack-aware tag and the sorted, non-empty list of members that have no value for it. */
export type MissingTag = { readonly tag: string; readonly memberIds: readonly string[] };

/** Scans all members and returns the tags that at least one of them lacks. */
export function findMissingTags(
  members: readonly TaggedMember[],
  tags: readonly string[],
): readonly MissingTag[] {
  return tags.flatMap((tag) => {
    const lacking = members.filter((member) => tagsMissingFrom(member, [tag]).length > 0);
    const memberIds = lacking.map(({ memberId }) => memberId).sort(byCodeUnits);
    return memberIds.length === 0 ? [] : [{ tag, memberIds }];
  });
}

/** Describes a missing tag in one line, naming the first few members that lack it. */
export function missingTagText(
  { tag, memberIds }: MissingTag,
  members: readonly MemberIdentity[],
): string {
  const { length } = memberIds;
  if (length === members.length) {
    return `No member has the client tag ${tag}, which is listed in ${RACK_AWARE_TAGS_KEY}`;
  }
  const lacking = new Set(memberIds);
  const namesById = new Map<string, string>();
  for (const member of members) {
    if (lacking.has(member.memberId)) namesById.set(member.memberId, formatMember(member));
  }
  const names = memberIds.map((memberId) => namesById.get(memberId) ?? memberId);
  return `${length} of ${members.length} members lack the client tag ${tag}, which is listed in ${RACK_AWARE_TAGS_KEY}: ${truncateList(names)}`;
}

function formatMember({ memberId, clientId, processId }: MemberIdentity): string {
  const client = clientId === '' ? '' : `client ${clientId}, `;
  return `${memberId} (${client}process ${processId})`;
}
