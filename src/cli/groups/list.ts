/** The `groups list` command. */

import { InvalidArgumentError } from 'commander';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import {
  type Application,
  listApplications,
  summaryWithLag,
} from '../../admin/api/applications.ts';
import type { ClassicGroupListResponse, GroupListResponse } from '../../admin/api/types.ts';
import type { ListedGroup } from '../../client/admin.ts';
import { NO_STREAMS_GROUPS } from '../../client/connection.ts';
import { formatAge, formatCount, formatNumber } from '../../lib/format.ts';
import { CommandError } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';
import { formatJson, formatTable } from '../output/table.ts';
import type { GroupSource } from './group-source.ts';
import type { OutputOptions } from './groups.ts';

/** The most groups that the admin API lists. Those in trouble come first. */
const DETAILED_GROUPS_MAX = 10_000;
const HEADINGS = ['GROUP', 'TYPE', 'STATE'];
const DETAIL_HEADINGS = ['FOR', 'MEMBERS', 'LAG', 'VERDICT', 'DIAGNOSIS'];

/** The states of streams groups, followed by those that only classic groups have. */
const STATES = [
  'Empty',
  'NotReady',
  'Assigning',
  'Reconciling',
  'Stable',
  'Dead',
  'PreparingRebalance',
  'CompletingRebalance',
];

type ListOptions = OutputOptions & {
  readonly all: boolean;
  /** If set, only groups in these states are listed. */
  readonly states: readonly string[] | undefined;
};

type Details = GroupListResponse & { readonly classic: ClassicGroupListResponse['groups'] };

type Listing = {
  readonly groups: readonly ListedGroup[];
  readonly lacksStreamsProtocol?: boolean;
  /** Present if the list is that of the admin API. */
  readonly details?: Details;
  /** Present if groups may be missing. The command prints the others, and then fails with it. */
  readonly omission?: CommandError | undefined;
};

/** Parses `--state`. As in Kafka's tool, the option without a value selects every state. */
export function parseStates(text: string): readonly string[] {
  return text.split(',').map((name) => {
    const state = STATES.find((known) => isSameState(known, name.trim()));
    if (state !== undefined) return state;
    throw new InvalidArgumentError(`Expected a comma-separated list of ${STATES.join(', ')}.`);
  });
}

/** Kafka spells one state both `NotReady` and `not_ready`. */
function isSameState(a: string, b: string): boolean {
  return a.replaceAll('_', '').toLowerCase() === b.replaceAll('_', '').toLowerCase();
}

/**
 * Lists streams groups, or groups of every type if `all` is set. With the admin API, the list also
 * has the observed classic groups, and the table is in the console's order.
 */
export async function listGroups(
  source: GroupSource,
  { all, states, json, io }: ListOptions,
): Promise<void> {
  const { omission, ...listing } = await readListing(source, all);
  const groups = listing.groups.filter(({ groupState }) => isSelected(groupState, states));
  if (listing.lacksStreamsProtocol) io.err(`Warning: ${NO_STREAMS_GROUPS}\n`);
  // The shape of the JSON depends on the flags alone, so it never has details from a guessed address.
  const wantsDetails = !json || source.admin !== undefined;
  const isQuiet = source.admin === undefined && !groups.some(isStreams);
  const details =
    listing.details ??
    (wantsDetails ? await source.tryDetails(readDetails, { isQuiet }) : undefined);
  if (json) io.out(formatJson(details ? detailedEntries(groups, details, states) : groups));
  else {
    const rows = details ? detailedRows(groups, details, states) : groups.map(basicCells);
    const condition = states === undefined ? '' : ` in state ${states.join(' or ')}`;
    if (rows.length > 0)
      io.out(formatTable(details ? [...HEADINGS, ...DETAIL_HEADINGS] : HEADINGS, rows));
    else if (omission === undefined) io.err(`No ${all ? '' : 'streams '}groups${condition}\n`);
  }
  if (omission !== undefined) throw omission;
}

/** Reads the streams groups, or the groups of every type, sorted by id. */
export function readListing(source: GroupSource, all: boolean): Promise<Listing> {
  return source.read<Listing>(
    async (client) => ({
      groups: await client.listGroups(all ? [] : ['streams']),
      lacksStreamsProtocol: !all && !(await client.hasStreamsGroups()),
    }),
    async (admin) => {
      const details = await readDetails(admin);
      return { groups: listedGroups(details, all), details, omission: findOmission(details, all) };
    },
  );
}

function listedGroups({ groups, classic }: Details, all: boolean): ListedGroup[] {
  return [
    ...groups.map(({ groupId, state }) => ({
      groupId,
      protocolType: 'streams',
      groupState: state,
      groupType: 'streams',
    })),
    ...(all ? classic : []).map(listedClassicGroup),
  ].sort(byGroupId);
}

/** Uses only Kafka's names of states, so a state that only the gateway has becomes Unknown. */
function listedClassicGroup({
  groupId,
  state,
}: Pick<Application, 'groupId' | 'state'>): ListedGroup {
  return {
    groupId,
    protocolType: 'consumer',
    groupState: STATES.includes(state) ? state : 'Unknown',
    groupType: 'classic',
  };
}

function byGroupId(a: ListedGroup, b: ListedGroup): number {
  return byCodeUnits(a.groupId, b.groupId);
}

function findOmission(
  { unavailableShards, total, groups }: Details,
  all: boolean,
): CommandError | undefined {
  const omitted = [
    unavailableShards > 0 && `the groups of ${formatCount(unavailableShards, 'unavailable shard')}`,
    total > groups.length && formatCount(total - groups.length, 'further group'),
    all && 'any group that is not a Kafka Streams application using Headgate',
  ].filter((part) => part !== false);
  return omitted.length === 0
    ? undefined
    : new CommandError(`The list omits ${omitted.join(', and ')}.`);
}

async function readDetails(admin: AdminEndpoint): Promise<Details> {
  const read = <T>(route: string) =>
    fetchAdmin<T>(admin, `/api/${route}?limit=${DETAILED_GROUPS_MAX}`);
  const streams = await read<GroupListResponse>('groups');
  const classic =
    streams.mode === 'gateway' ? await read<ClassicGroupListResponse>('classic-groups') : undefined;
  return { ...streams, classic: classic?.groups ?? [] };
}

/** Adds the classic applications of the table to the groups, and gives each group its overview. */
function detailedEntries(
  groups: readonly ListedGroup[],
  details: Details,
  states: ListOptions['states'],
): object[] {
  const otherIds = idsOf(groups.filter((group) => !isStreams(group)));
  const added = selectApplications(groups, details, states)
    .filter(({ groupId, protocol }) => protocol === 'classic' && !otherIds.has(groupId))
    .map(listedClassicGroup);
  const rows = new Map(details.groups.map((row) => [row.groupId, row]));
  const classicRows = new Map(details.classic.map((row) => [row.groupId, row]));
  return [...groups, ...added].sort(byGroupId).map((group) => ({
    ...group,
    overview: (isStreams(group) ? rows : classicRows).get(group.groupId),
  }));
}

/** Returns the applications among the groups, and the other classic ones in the selected states. */
function selectApplications(
  groups: readonly ListedGroup[],
  details: Details,
  states: ListOptions['states'],
): Application[] {
  const streamsIds = idsOf(groups.filter(isStreams));
  const otherIds = idsOf(groups.filter((group) => !isStreams(group)));
  return listApplications(details.groups, details.classic).filter(({ groupId, protocol, state }) =>
    protocol === 'streams'
      ? streamsIds.has(groupId)
      : otherIds.has(groupId) || isSelected(state, states),
  );
}

function idsOf(groups: readonly ListedGroup[]): ReadonlySet<string> {
  return new Set(groups.map(({ groupId }) => groupId));
}

/** The groups without a diagnosis follow the applications. */
function detailedRows(
  groups: readonly ListedGroup[],
  details: Details,
  states: ListOptions['states'],
): string[][] {
  const applications = selectApplications(groups, details, states);
  const protocols = new Map(applications.map(({ groupId, protocol }) => [groupId, protocol]));
  const others = groups.filter((group) =>
    isStreams(group) ? !protocols.has(group.groupId) : protocols.get(group.groupId) !== 'classic',
  );
  return [
    ...applications.map((application) => applicationCells(application, details)),
    ...others.map((group) => [
      ...basicCells(group),
      ...DETAIL_HEADINGS.map((name) => (name === 'VERDICT' && isStreams(group) ? 'Unknown' : '-')),
    ]),
  ];
}

/** The gateway does not tell the two phases of a classic rebalance apart. */
function isSelected(state: string, states: ListOptions['states']): boolean {
  const matches = (wanted: string): boolean =>
    state === 'Rebalancing' ? wanted.endsWith('Rebalance') : isSameState(wanted, state);
  return states?.some(matches) ?? true;
}

function isStreams({ groupType }: ListedGroup): boolean {
  return groupType.toLowerCase() === 'streams';
}

function basicCells({ groupId, groupType, groupState }: ListedGroup): string[] {
  return [groupId, groupType, groupState];
}

function applicationCells(application: Application, { nowMs, mode }: Details): string[] {
  const { groupId, protocol, state, stateSinceMs, members, lag, verdict, trouble } = application;
  const noLag = mode === 'standalone' ? '-' : 'unknown';
  const text = mode === 'standalone' ? application.summary : summaryWithLag(application);
  return [
    groupId,
    protocol,
    state,
    typeof stateSinceMs === 'number' ? formatAge(nowMs - stateSinceMs) : '-',
    formatNumber(members),
    lag === null ? noLag : formatNumber(lag.records),
    verdict,
    trouble === undefined ? text : `${trouble.toUpperCase()}: ${text}`,
  ];
}
