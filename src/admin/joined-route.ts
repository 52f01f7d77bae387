/** The route from which a startup probe learns that its process has joined. See docs/zero-downtime.md. */

import { sessionKey } from '../../actors/shard/shard-timers.ts';
import type { Member } from '../../machines/model/member.ts';
import { isConnected, presenceOf } from '../../machines/model/presence.ts';
import { configuredClientId } from '../../machines/model/stream-thread.ts';
import { INTERVALS } from '../../machines/model/timing.ts';
import { shardFor } from './dependencies.ts';
import { BOOLEAN, objectOf, STRING } from './json-schema.ts';
import { required, text } from './parameters.ts';
import { defineRoute, GROUP_ERRORS, json, requireGroup } from './route.ts';
import { GROUP_OWNER } from './scope.ts';

type JoinedResponse = {
  readonly joined: boolean;
  readonly groupId: string;
  readonly clientId: string;
  readonly error?: string;
};

export const joinedRoute = defineRoute({
  path: ['groups', ':groupId', 'joined'],
  description: 'whether a process has joined the group and is alive, for a startup probe',
  acceptsReadToken: true,
  scope: GROUP_OWNER,
  acceptsGroupToken: true,
  query: { clientId: required(text('The client.id of the process')) },
  response: objectOf<JoinedResponse>(
    { joined: BOOLEAN, groupId: STRING, clientId: STRING },
    { error: STRING },
  ),
  errors: { ...GROUP_ERRORS, 503: 'The group is unavailable, or has no such live member' },
  handle: ({ groupId, query: { clientId } }, dependencies) => {
    const { group, transient } = requireGroup(groupId, dependencies);
    const { timers } = shardFor(groupId, dependencies.shards);
    const silenceMaxMs =
      INTERVALS.reconnection * dependencies.settings.group(groupId).heartbeatIntervalMs;
    const isAlive = (member: Member): boolean => {
      const silenceMs = timers.elapsedMs(sessionKey(groupId, member.memberId)) ?? silenceMaxMs;
      const state = transient.members.get(member.memberId);
      return isConnected(presenceOf(member, state, silenceMs >= silenceMaxMs));
    };
    const members = [...group.members.values()].filter(
      (member) => member.clientId === clientId || configuredClientId(member.clientId) === clientId,
    );
    const response: JoinedResponse = { joined: members.some(isAlive), groupId, clientId };
    if (response.joined) return json(response);
    const error =
      members.length === 0
        ? `Group "${groupId}" has no member with client id "${clientId}"`
        : `Every member of group "${groupId}" with client id "${clientId}" has stopped or is silent`;
    return { ...json({ ...response, error }), status: 503, headers: { 'retry-after': '1' } };
  },
});
