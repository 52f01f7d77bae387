import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { Clock, Log, ShardWatcher } from '../../actors/ports.ts';
import { putLast } from '../../machines/lib/put-last.ts';
import type { Group } from '../../machines/model/group.ts';
import { configuredClientId } from '../../machines/model/stream-thread.ts';
import type { LagReader } from '../lag/ports.ts';
import { printable } from '../lib/escape.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import type { WireErrorName } from '../wire/errors.ts';
import type { ClassicHistory } from './classic/classic-history.ts';
import { type RejectedLogin, RejectedLogins } from './rejected-logins.ts';

/** Kubernetes waits up to five minutes before it starts a failed container again. */
export const REFUSAL_LASTS_MS = 360_000;
/** A retriable error that lasts this long is more than a failover. */
const RETRYING_MAX_MS = 15_000;
const RETRY_GAP_MAX_MS = 60_000;
const LOG_INTERVAL_MS = 10_000;
const LINES_PER_INTERVAL = 10;
const GROUPS_MAX = 1_000;
const ID_LENGTH_MAX = 200;
/** A refusal can end with a command, after as many as 20 topic names of 249 characters each. */
const TEXT_LENGTH_MAX = 8_000;

const TOPOLOGY_ERRORS: ReadonlySet<WireErrorName> = new Set([
  'STREAMS_INVALID_TOPOLOGY',
  'STREAMS_INVALID_TOPOLOGY_EPOCH',
  'STREAMS_TOPOLOGY_FENCED',
] as const);

export type Joiner = {
  readonly groupId: string;
  readonly clientId: string;
  readonly clientHost: string;
  /** Hashes the join's topology without its epoch. Absent for the other protocols. */
  readonly topologyDigest?: (() => string) | undefined;
};

/** A group's latest refused join. Its strings are printable and limited in length. */
type RefusedJoin = Pick<Joiner, 'clientId' | 'clientHost'> & {
  readonly error: WireErrorName;
  readonly text: string;
  /** The number of refusals since the group last had none. */
  readonly count: number;
  readonly atMs: number;
  /** For a refused topology, its digest and the topology that the group's members ran meanwhile. */
  readonly topology?: { readonly digest: string; readonly running: Group['topology'] };
};

/** What has kept an instance out of its group. */
export type Refusal = RefusedJoin | RejectedLogin;

export type JoinRefusalsDependencies = {
  readonly coordinator: Pick<GroupCoordinator, 'view'>;
  readonly isClassicGroup: (groupId: string) => boolean;
  readonly classic?: Pick<ClassicHistory, 'subject'> | undefined;
  readonly lag?: Pick<LagReader, 'total'>;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly log: Pick<Log, 'warn'>;
};

/** Logs refused joins, and keeps the latest one of each existing group for its diagnosis. */
export class JoinRefusals implements ShardWatcher {
  readonly logins: RejectedLogins;
  readonly #deps: JoinRefusalsDependencies;
  readonly #latest = new Map<string, RefusedJoin>();
  readonly #nextLogMs = new Map<string, number>();
  readonly #retrying = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();
  /** Any client can invent group ids, so those have a rate limit of their own. */
  readonly #logs: Readonly<Record<'existing' | 'unknown', Pick<Log, 'warn'>>>;

  constructor(deps: JoinRefusalsDependencies) {
    this.#deps = deps;
    const limited = () => rateLimitedWarnings(deps.log, deps.clock, LINES_PER_INTERVAL);
    this.#logs = { existing: limited(), unknown: limited() };
    this.logins = new RejectedLogins({
      conditionOf: (groupId) => this.#conditionOf(groupId),
      lastsMs: REFUSAL_LASTS_MS,
      clock: deps.clock,
    });
  }

  /** @param asOfMs For an empty group, when it became empty, because the refusal may be the cause. */
  latest(groupId: string, asOfMs = this.#deps.clock.nowMs()): Refusal | undefined {
    const join = this.#latestJoin(groupId, asOfMs);
    const login = this.logins.latest(groupId, asOfMs);
    if (join === undefined || login === undefined) return join ?? login;
    return login.evidence !== 'name' && login.atMs > join.atMs ? login : join;
  }

  #latestJoin(groupId: string, asOfMs = this.#deps.clock.nowMs()): RefusedJoin | undefined {
    const refusal = this.#latest.get(groupId);
    return refusal !== undefined && asOfMs - refusal.atMs < REFUSAL_LASTS_MS ? refusal : undefined;
  }

  refused(joiner: Joiner, error: WireErrorName, reason: string): void {
    const { coordinator, isClassicGroup, clock } = this.#deps;
    const { groupId, clientHost } = joiner;
    const clientId = printable(joiner.clientId, ID_LENGTH_MAX);
    const text = printable(reason, TEXT_LENGTH_MAX);
    const [count, atMs] = [(this.#latestJoin(groupId)?.count ?? 0) + 1, clock.nowMs()];
    const group = coordinator.view(groupId)?.group;
    const exists = group !== undefined || isClassicGroup(groupId);
    const digest = exists && TOPOLOGY_ERRORS.has(error) ? joiner.topologyDigest?.() : undefined;
    const running = group?.members.size ? group.topology : undefined;
    if (exists)
      putLast(
        this.#latest,
        groupId,
        {
          clientId,
          clientHost,
          error,
          text,
          count,
          atMs,
          ...(digest && { topology: { digest, running } }),
        },
        GROUPS_MAX,
      );
    const key = `${error} ${groupId.slice(0, ID_LENGTH_MAX)}`;
    if (clock.monotonicMs() < (this.#nextLogMs.get(key) ?? 0)) return;
    putLast(this.#nextLogMs, key, clock.monotonicMs() + LOG_INTERVAL_MS, GROUPS_MAX);
    const fields = { groupId: printable(groupId, ID_LENGTH_MAX), clientId, clientHost };
    this.#logs[exists ? 'existing' : 'unknown'].warn(
      { ...fields, errorName: error, reason: text, ...(exists && { count }) },
      'Join refused',
    );
  }

  /** Counts a retriable error as a refusal once the group's joins have failed for a while. */
  delayed(joiner: Joiner, error: WireErrorName, reason: string): void {
    const key = joiner.groupId.slice(0, ID_LENGTH_MAX);
    const lastMs = this.#deps.clock.monotonicMs();
    const known = this.#retrying.get(key);
    const firstMs = known && lastMs - known.lastMs < RETRY_GAP_MAX_MS ? known.firstMs : lastMs;
    putLast(this.#retrying, key, { firstMs, lastMs }, GROUPS_MAX);
    if (lastMs - firstMs >= RETRYING_MAX_MS) this.refused(joiner, error, reason);
  }

  joined(joiner: Joiner): void {
    this.#retrying.delete(joiner.groupId.slice(0, ID_LENGTH_MAX));
    const refusal = this.#latestJoin(joiner.groupId);
    if (
      refusal === undefined ||
      this.#isRefusedClient(joiner, refusal) ||
      this.#takesTopology(joiner, refusal)
    )
      this.#latest.delete(joiner.groupId);
  }

  shardUnloaded(_: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) {
      this.#latest.delete(groupId);
      this.logins.forget(groupId);
      this.#retrying.delete(groupId.slice(0, ID_LENGTH_MAX));
    }
  }

  #conditionOf(groupId: string): 'empty' | 'stalled' | 'running' | undefined {
    const { coordinator, classic, lag } = this.#deps;
    const states = [coordinator.view(groupId)?.group, classic?.subject(groupId)].flatMap((group) =>
      group === undefined ? [] : [group.state],
    );
    if (states.length === 0) return undefined;
    if (states.every((state) => state === 'Empty')) return 'empty';
    return lag?.total(groupId)?.progress.stalled ? 'stalled' : 'running';
  }

  /**
   * Whether this accepted join has brought the refused topology into use, under any epoch and client id.
   * If the members ran that topology already, only the instance's epoch was wrong, and still may be.
   */
  #takesTopology({ groupId, topologyDigest }: Joiner, { topology }: RefusedJoin): boolean {
    if (topology === undefined) return false;
    const current = this.#deps.coordinator.view(groupId)?.group.topology;
    return current !== topology.running && topologyDigest?.() === topology.digest;
  }

  /**
   * A restarted instance can have other threads and another address. Its address matters only if
   * other instances have the same `client.id`.
   */
  #isRefusedClient({ groupId, clientId, clientHost }: Joiner, refusal: RefusedJoin): boolean {
    const name = configuredClientId(clientId);
    if (
      configuredClientId(printable(clientId, ID_LENGTH_MAX)) !==
      configuredClientId(refusal.clientId)
    )
      return false;
    if (clientHost === refusal.clientHost) return true;
    for (const member of this.#deps.coordinator.view(groupId)?.group.members.values() ?? []) {
      if (member.clientHost !== clientHost && configuredClientId(member.clientId) === name)
        return false;
    }
    return true;
  }
}
