/**
 * Answers the shards' question about a silent member: could it have been heard, had it been alive?
 *
 * A live client also falls silent when a broker or Headgate keeps it waiting. For example, a broker
 * throttles a commit for 8 s. The client's heartbeats share that connection, so a takeover timeout of
 * 4 s would remove a healthy process. Such an event is a *disturbance*. A process that has not been
 * heard since the last disturbance keeps its session, unless the changelogs show that it has stopped working.
 *
 * `findDisturbance` returns the first of these that applies:
 *
 * 1. Headgate's own login to a broker is failing. The cause, such as a failed identity provider, may
 *    also keep clients from logging in, although established connections still work.
 * 2. Another instance that relays requests to this one is silent or has disconnected. The heartbeats of
 *    its clients may be stuck there.
 * 3. A re-authentication has waited for 1 s, on this instance or on another. A client sends nothing
 *    else on that connection meanwhile. A login names no group, so this is a disturbance for all
 *    groups.
 * 4. A request of the group was slow, was throttled, or made its client look up the coordinator.
 *    `src/gateway/disturbances.ts` watches for these.
 *
 * Three more methods return a duration, which each caller compares with its own threshold:
 *
 * - `msSinceAnyBrokerDown`: a client may be blocked on the one broker that is down, or may have closed
 *   its connection in order to find its coordinator again. An unreachable broker therefore suspends
 *   takeovers, and the removal of a process whose connections have closed. Sessions still expire,
 *   because a broker can be down for days.
 * - `msSinceAllBrokersDown`: without any broker, a client can neither log in nor find its coordinator.
 *   An outage of all brokers therefore suspends takeovers, and also defers session and rebalance timeouts.
 *   A poll that has been unanswered for 10 s counts, even if no broker is marked as unreachable.
 * - `clusterReachedForMs`: after a start of this instance or an outage of all brokers, clients return slowly
 *   and may write nothing meanwhile. For one session timeout, the changelogs are therefore no evidence.
 *
 * The disturbances that a shard sees for itself, such as its own stalls or the silence of most processes,
 * are decided in `machines/takeover/`. See docs/internals/protocol.md#takeovers.
 */

import type { ReachabilityPort } from '../../actors/ports.ts';
import type { Disturbances } from '../gateway/disturbances.ts';
import type { Gateway } from '../gateway/gateway.ts';
import type { RemoteClients } from '../ha/relay/remote-clients.ts';
import type { SlowCalls } from '../lib/slow-calls.ts';

type Sources = {
  /** Undefined in standalone mode. */
  readonly gateway: Gateway | undefined;
  /** The re-authentications of this instance's clients. Undefined without SASL. */
  readonly slowLogins: SlowCalls | undefined;
  /** A getter, because the relay is created after the shards. A single instance has no relay. */
  readonly remoteClients: () => Pick<RemoteClients, 'hasSilentPeer' | 'hasSlowLogin'> | undefined;
  readonly disturbances: Disturbances;
};

export function createReachability(sources: Sources): ReachabilityPort {
  const { gateway, slowLogins, remoteClients, disturbances } = sources;
  return {
    msSinceAllBrokersDown: () => gateway?.msSinceAllBrokersDown() ?? Number.POSITIVE_INFINITY,
    msSinceAnyBrokerDown: () => gateway?.msSinceAnyBrokerDown() ?? Number.POSITIVE_INFINITY,
    clusterReachedForMs: () => gateway?.clusterReachedForMs() ?? Number.POSITIVE_INFINITY,
    findDisturbance(groupId, periodMs) {
      if (gateway?.logins().isFailing) return 'a login to the cluster failed';
      const remote = remoteClients();
      if (remote?.hasSilentPeer(periodMs)) return 'another Headgate instance fell silent';
      if (slowLogins?.within(periodMs) || remote?.hasSlowLogin(periodMs))
        return 'a client waited for its re-authentication';
      return disturbances.find(groupId, periodMs);
    },
  };
}
