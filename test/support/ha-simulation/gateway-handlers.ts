import type { UpstreamTopics } from '../../../src/cluster/upstream-topics.ts';
import { GroupGuards } from '../../../src/gateway/handlers/group-guards.ts';
import { HeartbeatGuard } from '../../../src/gateway/handlers/heartbeat-guard.ts';
import { OffsetCommits } from '../../../src/gateway/handlers/offset-commits.ts';
import { offsetFetchHandler } from '../../../src/gateway/handlers/offset-fetches.ts';
import { ClassicRouter } from '../../../src/gateway/migration/classic-router.ts';
import { bindHandler } from '../../../src/server/api-handler.ts';
import type { Handler } from '../../../src/server/dispatch.ts';
import { classicMemberHandlers } from '../../../src/server/handlers/classic-members.ts';
import { handleHeartbeat } from '../../../src/server/handlers/heartbeat.ts';
import { handleOtherHeartbeat } from '../../../src/server/handlers/other-groups.ts';
import { allowAll } from '../../../src/server/security/authorizer.ts';
import { apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { SimulatedInstance } from './simulated-instance.ts';

/** The topic metadata is always cached and current. */
const TOPICS: Partial<UpstreamTopics> = {
  ensureCached: async () => true,
  ensureCurrent: async () => true,
  isCached: () => true,
  authorizationFailure: () => undefined,
  refineError: (_topic, error) => error,
};

/** Builds the handlers of the group and offset APIs as `src/gateway/gateway.ts` does. */
export function gatewayHandlers(instance: SimulatedInstance): ReadonlyMap<number, Handler> {
  const { harness, forwarder, placeholders, migrations, locks, log } = instance;
  const standalone = {
    coordinator: harness.router,
    topics: harness.topics,
    patterns: harness.patterns,
    behaviour: harness.routerOptions.behaviour,
    authorizer: allowAll,
    streamsEnabled: true,
    log,
  };
  const local = new Map([
    ...classicMemberHandlers(standalone),
    bindHandler('ConsumerGroupHeartbeat', handleOtherHeartbeat(standalone)),
    bindHandler('ShareGroupHeartbeat', handleOtherHeartbeat(standalone)),
  ]);
  const shared = {
    coordinator: () => harness.router,
    topics: TOPICS as UpstreamTopics,
    clock: instance.process,
    upstream: instance.link,
    forwarder,
    placeholders,
    migrations,
    locks,
    local,
    log,
  };
  const [, heartbeats] = bindHandler('StreamsGroupHeartbeat', handleHeartbeat(standalone));
  const guard = new HeartbeatGuard({ ...shared, local: heartbeats, isValidJoin: () => true });
  harness.shards.watch(guard);
  const commits = new OffsetCommits(shared);
  const ordinary = new Map([
    [apis.StreamsGroupHeartbeat.key, guard.handler()],
    [apis.SyncGroup.key, forwarder.opaqueHandler()],
    [apis.Heartbeat.key, forwarder.opaqueHandler()],
    [apis.OffsetCommit.key, commits.handler('OffsetCommit')],
    [apis.TxnOffsetCommit.key, commits.handler('TxnOffsetCommit')],
    [apis.OffsetFetch.key, offsetFetchHandler(shared)],
    ...new GroupGuards(shared).handlers(),
  ]);
  const requireRead = async () => ERROR_CODES.NONE;
  return new Map([
    ...ordinary,
    ...new ClassicRouter({ ...shared, ordinary, requireRead }).handlers(),
  ]);
}
