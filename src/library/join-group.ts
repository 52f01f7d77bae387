import { randomUUID } from 'node:crypto';
import { AdminClient } from '../client/admin.ts';
import type * as api from '../client/client-api.js';
import { ClusterClient } from '../client/cluster-client.ts';
import { coordinatorLink } from '../client/membership/coordinator-link.ts';
import { ManagedMember } from '../client/membership/managed-member.ts';
import {
  invalidArgument,
  rejectUnknownOptions,
  requireArray,
  requireInteger,
  requireText,
} from '../client/validate.ts';
import { systemClock } from '../lib/clock.ts';
import { parseClientOptions } from './client-options.ts';

const CALLBACKS = ['onAssigned', 'onRevoked', 'onLost', 'onWarning'] as const;
const TIMEOUTS = ['rebalanceTimeoutMs', 'sessionTimeoutMs'] as const;
const OPTION_NAMES = ['groupId', 'subtopologies', 'topologyEpoch', ...TIMEOUTS, ...CALLBACKS];
const TIMEOUT_MIN_MS = 1_000;
/** Short enough to try several bootstrap addresses within one session timeout. */
const LOOKUP_TIMEOUT_MS = 5_000;

/** Validates the options and joins a streams group. src/client/client-api.d.ts has the contract. */
export const joinGroup: typeof api.joinGroup = async (options) => {
  const { addresses, cluster } = parseClientOptions(options, OPTION_NAMES);
  validateMemberOptions(options);
  const admin = await AdminClient.connect(addresses, cluster);
  // Heartbeats have their own connections, so that a slow commit cannot delay them.
  const heartbeats = new ClusterClient(addresses, {
    ...cluster,
    requestTimeoutMs: LOOKUP_TIMEOUT_MS,
  });
  const memberId = randomUUID();
  return ManagedMember.join(options, {
    memberId,
    admin,
    clock: systemClock,
    link: coordinatorLink(heartbeats, { groupId: options.groupId, memberId }),
    disconnect() {
      heartbeats.close();
      admin.close();
    },
  });
};

function validateMemberOptions(options: api.MemberOptions): void {
  requireText('groupId', options.groupId);
  requireInteger('topologyEpoch', options.topologyEpoch ?? 0, 0);
  requireArray('subtopologies', options.subtopologies, 1);
  for (const subtopology of options.subtopologies) {
    rejectUnknownOptions(subtopology, ['subtopologyId', 'sourceTopics']);
    requireText('subtopologyId', subtopology.subtopologyId);
    requireArray('sourceTopics', subtopology.sourceTopics, 1);
    for (const topic of subtopology.sourceTopics) requireText('source topic', topic);
  }
  for (const name of TIMEOUTS)
    requireInteger(name, options[name] ?? TIMEOUT_MIN_MS, TIMEOUT_MIN_MS);
  for (const name of CALLBACKS) {
    const callback = options[name];
    if (name === 'onWarning' && callback === undefined) continue;
    if (typeof callback !== 'function') throw invalidArgument(name, callback, 'a function');
  }
}
