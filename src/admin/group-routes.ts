/** The routes that list the streams groups and show a group's state, problem and journal. */

import type { JournalEntry } from '../../actors/ports.ts';
import { containsWord } from '../history/contains-word.ts';
import {
  formatCursor,
  JOURNAL_START,
  parseCursor,
  readAfterCursor,
} from '../history/journal-cursor.ts';
import { filterJournal } from '../history/search.ts';
import { withWaits } from '../history/step-waits.ts';
import { mapInSteps, requestSlicer } from '../lib/time-slicer.ts';
import { VERSION } from '../lib/version.ts';
import { joinChunks, serializeGroupProblem } from '../problem/write-problem-file.ts';
import { jsonInSlices } from './api/serialize.ts';
import type { AdminDependencies } from './dependencies.ts';
import { handoverView } from './dependencies.ts';
import { HttpError } from './http-error.ts';
import { choice, GROUPS_LIMIT, limit, parsed, text } from './parameters.ts';
import {
  defineRoute,
  GROUP_ERRORS,
  type HttpResponse,
  type Route,
  type RouteRequest,
  requireGroup,
} from './route.ts';
import { GROUP_OWNER } from './scope.ts';
import { filterByPattern, SEARCH_TIMEOUT_MS, withinSearchLimits } from './search.ts';
import { type GroupsResponse, type JournalResponse, stateView, summaryView } from './views.ts';

/** The number of recent entries that a journal search examines. */
const JOURNAL_SEARCHED_MAX = 10_000;

/** How many further entries are read to find the waits of the first. */
const WAITS_CONTEXT = 1_000;

const SEARCH_ERRORS = {
  503: `A shard is not available, or the search took more than ${SEARCH_TIMEOUT_MS} ms`,
};

const GROUPS_QUERY = {
  match: text('An RE2 pattern that group ids must match'),
  after: text('The last group id of the previous page'),
  limit: GROUPS_LIMIT,
};

const JOURNAL_QUERY = {
  task: text('A task id; entries are reduced to what they say about it'),
  member: text('A member name, member id, instance id, client id, process id or host'),
  word: text('A whole word that entries must contain, such as a task id'),
  match: text('An RE2 pattern that entries must match'),
  after: parsed(
    'The cursor of an earlier response; the entries that follow it are searched, up to the limit',
    'the cursor of an earlier response',
    parseCursor,
  ),
  limit: limit(100, 1_000),
  include: choice('Adds to each entry what the group waited for after it', ['waits']),
};

export const groupRoutes: readonly Route[] = [
  defineRoute({
    path: ['groups'],
    description: 'list of streams groups',
    acceptsReadToken: true,
    query: GROUPS_QUERY,
    scope: {
      kind: 'allShards',
      extraTimeMs: ({ match }) => (match ? SEARCH_TIMEOUT_MS : 0),
      merge: (list, query) => ({ ...list, groups: list.groups.slice(0, query.limit) }),
    },
    errors: SEARCH_ERRORS,
    handle: handleGroups,
  }),
  {
    path: ['groups', ':groupId', 'state'],
    description: 'current state of a group',
    acceptsReadToken: true,
    scope: GROUP_OWNER,
    errors: GROUP_ERRORS,
    handle: async ({ groupId, signal }, dependencies) => {
      const view = handoverView(requireGroup(groupId, dependencies), dependencies);
      return jsonInSlices(await requestSlicer.run(stateView(view), signal), signal);
    },
  },
  {
    path: ['groups', ':groupId', 'problem'],
    description: 'current assignor input of a group, as a problem file',
    acceptsReadToken: true,
    scope: GROUP_OWNER,
    errors: { ...GROUP_ERRORS, 409: 'The topology is not ready' },
    handle: handleProblem,
  },
  defineRoute({
    path: ['groups', ':groupId', 'journal'],
    description: 'decisions about a group and their reasons',
    acceptsReadToken: true,
    query: JOURNAL_QUERY,
    scope: { ...GROUP_OWNER, isIndependentOfShard: true },
    errors: { ...SEARCH_ERRORS, 404: 'The group does not exist and has no journal entries' },
    handle: handleJournal,
  }),
];

async function handleGroups(
  { query: { match, after, limit }, signal: requestSignal }: RouteRequest<typeof GROUPS_QUERY>,
  { coordinator, clock }: AdminDependencies,
): Promise<HttpResponse> {
  const all = coordinator.groupIds();
  const ids = match
    ? await withinSearchLimits(clock, requestSignal, (signal) =>
        filterByPattern(all, { pattern: match, textsOf: (id) => [id], signal }),
      )
    : all;
  const page = ids.filter((id) => after === undefined || id > after).slice(0, limit);
  const views = await requestSlicer.run(mapInSteps(page, (id) => coordinator.view(id)));
  const groups = views.filter((view) => view !== undefined).map(summaryView);
  return jsonInSlices({ total: ids.length, groups } satisfies GroupsResponse, requestSignal);
}

/** Serializes the problem in chunks, so that a large group does not block the event loop. */
async function handleProblem(
  { groupId }: RouteRequest,
  { coordinator }: AdminDependencies,
): Promise<HttpResponse> {
  requireGroup(groupId, { coordinator });
  const problem = coordinator.problem(groupId);
  if (problem === undefined) {
    const text = `Cannot export the problem of group "${groupId}": its topology is not ready`;
    throw new HttpError(409, text);
  }
  const dump = { at: new Date().toISOString(), why: 'asked', by: `headgate ${VERSION}` };
  const body = await joinChunks(serializeGroupProblem(problem, { dump }));
  return { status: 200, contentType: 'application/json; charset=utf-8', body };
}

/** Also serves deleted groups, because journal entries outlive their group. */
async function handleJournal(
  request: RouteRequest<typeof JOURNAL_QUERY>,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { task, member, word, match, limit } = request.query;
  const isSearch = task !== undefined || member !== undefined || word || match;
  return jsonInSlices(
    await (isSearch
      ? withinSearchLimits(dependencies.clock, request.signal, (signal) =>
          readJournal({ ...request, signal }, JOURNAL_SEARCHED_MAX, dependencies),
        )
      : readJournal(request, limit, dependencies)),
    request.signal,
  );
}

async function readJournal(
  { groupId, query, signal }: RouteRequest<typeof JOURNAL_QUERY>,
  readLimit: number,
  { journal, coordinator }: AdminDependencies,
): Promise<JournalResponse> {
  const { task, member, word = '', match = '', after, limit } = query;
  const filter = { task, member };
  const entries = await (after === undefined
    ? journal.read(groupId, { limit: readLimit })
    : readAfterCursor(journal, groupId, after, limit));
  // A member that has left is identified by its join or removal, which may be on another page.
  const context =
    after !== undefined && member !== undefined && entries.length > 0
      ? await journal.read(groupId, { limit: JOURNAL_SEARCHED_MAX })
      : [];
  const group = coordinator.view(groupId)?.group;
  const pruned = await journal.pruned(groupId);
  const steps =
    query.include === undefined || entries.length === 0
      ? entries
      : await requestSlicer.run(
          withWaits(
            entries,
            await journal.read(groupId, { limit: entries.length + WAITS_CONTEXT }),
            pruned?.latestAtMs ?? null,
          ),
          signal,
        );
  const filtered = await requestSlicer.run(filterJournal(steps, filter, group, context), signal);
  const newestFirst = await filterByPattern(filtered.toReversed(), {
    pattern: match,
    textsOf: (entry) => searchableTexts(entry).filter((text) => containsWord(text, word)),
    limit,
    signal,
  });
  if (entries.length === 0 && (after ?? pruned ?? group) === undefined) {
    throw new HttpError(404, `Cannot find group "${groupId}" or any journal entries for it`, {
      code: 'unknownGroup',
    });
  }
  return {
    groupId,
    entries: newestFirst.toReversed(),
    ...(pruned && { pruned }),
    cursor: formatCursor(entries.at(-1) ?? after ?? JOURNAL_START),
    ...(after !== undefined && entries.length === limit && { hasMore: true }),
  };
}

/**
 * Returns the texts of an entry that a search examines. They include the task moves in its report,
 * because the explanation may mention only some of the tasks.
 */
function searchableTexts({ cause, memberId, because, report }: JournalEntry): readonly string[] {
  const moves = report?.moves.flatMap(({ said, tasks }) => [said, ...tasks]) ?? [];
  return [cause, memberId ?? '', ...because, ...moves];
}
