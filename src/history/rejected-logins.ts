/**
 * Attributes rejected SASL logins to groups, so that the diagnosis can say why an application has stopped.
 *
 * A login names no group, and anybody can send any user name and client id. A stranger's attempts must not
 * raise a warning on a healthy group, so a rejection is reported only while other facts support it.
 *
 * - An *instance* is a Kafka Streams instance from which a group has accepted a heartbeat. Its *name* is
 *   its `client.id`, with which the ids of all its consumers, producers and admin clients begin.
 * - A *claim* is the user and the client id of a rejected login.
 * - A rejection is *credible* if the claimed instance has fallen silent, its group is empty or stalled, or
 *   the connection had already been authenticated as the instance's user. A claim that matches no
 *   instance is credible only while the group that its client id suggests is empty.
 *
 * For example, instance orders-1 sends heartbeats to group orders as user alice. At 0 s, a new connection
 * fails to log in as alice, with the client id orders-1-StreamThread-1-consumer. If the heartbeats also
 * stop at 0 s, the rejection is credible from 20 s on. If they continue and no task stalls, nothing is
 * reported. After a heartbeat at 60 s, the rejection can no longer explain a later stop.
 */

import type { Clock } from '../../actors/ports.ts';
import { putLast } from '../../machines/lib/put-last.ts';
import { PROCESS_UUID } from '../../machines/model/stream-thread.ts';
import { printable } from '../lib/escape.ts';
import type { IncomingConnection } from '../server/dispatch.ts';
import type { LoginAttempt } from '../server/security/listener/authentication-gate.ts';

/**
 * An instance is silent after this long without a heartbeat. With default settings, every heartbeat
 * interval is shorter.
 */
const SILENT_MS = 20_000;
/**
 * A rejection is ignored if its instance is still sending heartbeats this long after the rejection.
 */
const SURVIVED_MS = 60_000;
const NAMES_MAX = 20_000;
const GROUPS_PER_NAME_MAX = 20;
const GROUPS_MAX = 1_000;
const REJECTIONS_PER_GROUP_MAX = 8;
const ID_LENGTH_MAX = 200;
const CLIENT_ID_LENGTH_MAX = 400;
/** Kafka Streams appends one of these to the `client.id` of an instance, for each of its clients. */
const CLIENT_SUFFIX =
  /-(admin|global-consumer|(StreamThread|StateUpdater)-\d+-(consumer|restore-consumer|(\d+_\d+-)?producer))$/;
const PROCESS_ID_SUFFIX = new RegExp(`-${PROCESS_UUID}$`);
/**
 * The key of all claims that match no instance. With separate keys, these claims could evict the
 * rejections of known instances.
 */
const UNKNOWN_INSTANCE = '';

/** The latest of `count` rejections. The user and the client id are made printable and limited in length. */
export type RejectedLogin = {
  readonly principal: string | undefined;
  readonly clientId: string;
  readonly clientHost: string;
  /**
   * What ties the login to the group.
   *
   * - `session`: the connection has an instance's client id, and failed to re-authenticate as its user.
   * - `instance`: the login claims an instance's client id and user, or the user of a rejected instance.
   * - `name`: only the client id points to the group, by resembling the group id or an instance's name.
   */
  readonly evidence: 'session' | 'instance' | 'name';
  readonly count: number;
  readonly atMs: number;
};

type Instance = { readonly principal: string; heardAtMs: number };
type Connection = Pick<IncomingConnection, 'principal'>;

export type RejectedLoginsDependencies = {
  /** Returns undefined if this instance of Headgate does not know the group. */
  readonly conditionOf: (groupId: string) => 'empty' | 'stalled' | 'running' | undefined;
  /** How long a rejection is remembered. */
  readonly lastsMs: number;
  readonly clock: Pick<Clock, 'nowMs'>;
};

export class RejectedLogins {
  readonly #deps: RejectedLoginsDependencies;
  /** The present and former instances, by `client.id` and group id. */
  readonly #instances = new Map<string, Map<string, Instance>>();
  /**
   * The users that have sent an accepted heartbeat. Findings name only these users, because any other
   * name may be a password that was put in the wrong field.
   */
  readonly #principals = new Map<string, true>();
  readonly #senders = new WeakMap<Connection, { name: string; groupId: string }>();
  /** The latest rejection of each instance, by group id and `client.id`. The oldest is first. */
  readonly #rejections = new Map<string, Map<string, RejectedLogin>>();

  constructor(deps: RejectedLoginsDependencies) {
    this.#deps = deps;
  }

  /**
   * Notes a heartbeat, and returns whether the connection belongs to a known instance. If it does not,
   * the caller must call {@link accepted} once the group has accepted the heartbeat.
   */
  heard(connection: Connection): boolean {
    const sender = this.#senders.get(connection);
    const instance = sender && this.#instances.get(sender.name)?.get(sender.groupId);
    if (instance !== undefined) instance.heardAtMs = this.#deps.clock.nowMs();
    return instance !== undefined;
  }

  /** Notes the first heartbeat that a group has accepted on an authenticated connection. */
  accepted(connection: Connection, groupId: string, clientId: string): void {
    const name = instanceName(clientId);
    if (name === undefined || this.#deps.conditionOf(groupId) === undefined) return;
    const groups = this.#instances.get(name) ?? new Map<string, Instance>();
    // A new instance clears all rejections of its group, because it may replace any rejected instance.
    if (!groups.has(groupId)) this.#rejections.delete(groupId);
    for (const key of [name, UNKNOWN_INSTANCE]) this.#rejections.get(groupId)?.delete(key);
    const instance = { principal: connection.principal, heardAtMs: this.#deps.clock.nowMs() };
    putLast(groups, groupId, instance, GROUPS_PER_NAME_MAX);
    putLast(this.#instances, name, groups, NAMES_MAX);
    putLast(this.#principals, connection.principal, true, NAMES_MAX);
    this.#senders.set(connection, { name, groupId });
  }

  rejected(attempt: LoginAttempt): void {
    const name = instanceName(attempt.clientId);
    if (name === undefined) return;
    const namesakes = [...(this.#instances.get(name) ?? [])];
    const matches = namesakes.filter(([, { principal }]) => principal === attempt.principal);
    for (const [groupId] of matches) {
      // A failed re-authentication counts as `session` evidence only if exactly one group matches.
      // If several groups share the client.id and the user, the connection may belong to any of
      // them.
      const isProven = attempt.isReauthentication && matches.length === 1;
      this.#record(groupId, name, attempt, isProven ? 'session' : 'instance');
    }
    if (matches.length > 0) return;
    const candidates = namesakes.length === 1 ? namesakes.map(([id]) => id) : groupIdsIn(name);
    const groupId = candidates.find((id) => this.#deps.conditionOf(id) !== undefined);
    if (groupId !== undefined) this.#record(groupId, UNKNOWN_INSTANCE, attempt, 'name');
  }

  /**
   * Returns the group's latest credible rejection. If that rejection matches no instance and claims
   * a different user than an earlier rejection of a known instance, the earlier rejection is
   * returned instead.
   */
  latest(groupId: string, asOfMs: number): RejectedLogin | undefined {
    const rejections = this.#rejections.get(groupId);
    if (rejections === undefined) return undefined;
    const credible = [...rejections]
      .filter(([, { atMs }]) => asOfMs - atMs < this.#deps.lastsMs)
      .filter(([name, login]) => this.#isCredible(groupId, name, login))
      .map(([, login]) => login);
    const known = credible.findLast(({ evidence }) => evidence !== 'name');
    const last = credible.at(-1);
    if (known === undefined || last === undefined || last === known) return last;
    return last.principal === known.principal ? { ...last, evidence: 'instance' } : known;
  }

  forget(groupId: string): void {
    this.#rejections.delete(groupId);
  }

  #isCredible(groupId: string, name: string, { evidence, atMs }: RejectedLogin): boolean {
    const condition = this.#deps.conditionOf(groupId);
    const instance = this.#instances.get(name)?.get(groupId);
    if (instance === undefined) return condition === 'empty';
    if (instance.heardAtMs - atMs >= SURVIVED_MS) return false;
    const isSilent = this.#deps.clock.nowMs() - instance.heardAtMs >= SILENT_MS;
    return evidence === 'session' || isSilent || condition !== 'running';
  }

  #record(
    groupId: string,
    name: string,
    { principal, clientId, clientHost }: LoginAttempt,
    evidence: RejectedLogin['evidence'],
  ): void {
    const { conditionOf, lastsMs, clock } = this.#deps;
    if (conditionOf(groupId) === undefined) return;
    const rejections = this.#rejections.get(groupId) ?? new Map<string, RejectedLogin>();
    const atMs = clock.nowMs();
    const last = rejections.get(name);
    const sinceLastMs = atMs - (last?.atMs ?? 0);
    const isKnown = principal !== undefined && this.#principals.has(principal);
    const login = {
      principal: isKnown ? printable(principal, ID_LENGTH_MAX) : undefined,
      clientId: printable(clientId, ID_LENGTH_MAX),
      clientHost,
      // A client retries a failed re-authentication on new connections, so a rejection that soon
      // follows one with `session` evidence gets the same evidence.
      evidence: last?.evidence === 'session' && sinceLastMs < SURVIVED_MS ? 'session' : evidence,
      count: last !== undefined && sinceLastMs < lastsMs ? last.count + 1 : 1,
      atMs,
    };
    putLast(rejections, name, login, REJECTIONS_PER_GROUP_MAX);
    putLast(this.#rejections, groupId, rejections, GROUPS_MAX);
  }
}

/** Returns the instance's name within a client id, or undefined if Kafka Streams did not create the id. */
export function instanceName(clientId: string): string | undefined {
  const end = clientId.length > CLIENT_ID_LENGTH_MAX ? -1 : clientId.search(CLIENT_SUFFIX);
  return end > 0 ? clientId.slice(0, end) : undefined;
}

/**
 * Returns the group ids that an instance's name suggests. The default `client.id` is the group id
 * and the process id. A configured `client.id` is often a pod's name, which is the application's
 * name with one or two suffixes, such as orders-0.
 */
function groupIdsIn(name: string): string[] {
  if (PROCESS_ID_SUFFIX.test(name)) return [name.replace(PROCESS_ID_SUFFIX, '')];
  const parts = name.split('-');
  return [name, parts.slice(0, -1).join('-'), parts.slice(0, -2).join('-')];
}
