import type { Clock } from '../../actors/ports.ts';
import { printable } from '../lib/escape.ts';
import { putLast } from '../lib/put-last.ts';
import type { IncomingConnection } from '../server/dispatch.ts';
import type { LoginAttempt } from '../server/security/listener/authentication-gate.ts';

/** This exceeds the default limit of a group's heartbeat interval. */
const SILENT_MS = 20_000;
/** An instance that sends heartbeats for this long after its last rejection has survived it. */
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
const PROCESS_ID_SUFFIX = /-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** All claims that match no known instance share this key, so that they cannot displace the others. */
const UNKNOWN_INSTANCE = '';

/** Its strings are printable and limited in length. */
export type RejectedLogin = {
  readonly principal: string | undefined;
  readonly clientId: string;
  readonly clientHost: string;
  /**
   * What ties the login to the group.
   *
   * - `session`: it has an instance's client id, and had been authenticated as that instance's user.
   * - `instance`: it claims an instance's client id and user, or the user of a rejected instance.
   * - `name`: its client id merely fits the group.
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

/**
 * Attributes rejected logins to groups. A login names no group, and anybody can claim a user and a
 * client id, so a claim counts only while the group's own behaviour supports it.
 */
export class RejectedLogins {
  readonly #deps: RejectedLoginsDependencies;
  /** The present and former instances, by `client.id` and group id. */
  readonly #instances = new Map<string, Map<string, Instance>>();
  /** Findings name only these users, because any other name may be a misplaced password. */
  readonly #principals = new Map<string, true>();
  readonly #senders = new WeakMap<Connection, { name: string; groupId: string }>();
  /** By group id and `client.id`, oldest first. */
  readonly #rejections = new Map<string, Map<string, RejectedLogin>>();

  constructor(deps: RejectedLoginsDependencies) {
    this.#deps = deps;
  }

  /** Notes a heartbeat. Returns false if the caller must report its outcome to {@link accepted}. */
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
    // An instance with a new name may be the replacement of any rejected one.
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
      // Applications that share a client.id and a user cannot vouch for each other.
      const isProven = attempt.isReauthentication && matches.length === 1;
      this.#record(groupId, name, attempt, isProven ? 'session' : 'instance');
    }
    if (matches.length > 0) return;
    const candidates = namesakes.length === 1 ? namesakes.map(([id]) => id) : groupIdsIn(name);
    const groupId = candidates.find((id) => this.#deps.conditionOf(id) !== undefined);
    if (groupId !== undefined) this.#record(groupId, UNKNOWN_INSTANCE, attempt, 'name');
  }

  /** Prefers the rejection of a known instance to a later one that claims another user. */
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
      // After a failed re-authentication, a client retries on new connections.
      evidence: last?.evidence === 'session' && sinceLastMs < SURVIVED_MS ? 'session' : evidence,
      count: last !== undefined && sinceLastMs < lastsMs ? last.count + 1 : 1,
      atMs,
    };
    putLast(rejections, name, login, REJECTIONS_PER_GROUP_MAX);
    putLast(this.#rejections, groupId, rejections, GROUPS_MAX);
  }
}

/** Returns the `client.id` of the Kafka Streams instance that has this client, if it is such a client. */
export function instanceName(clientId: string): string | undefined {
  const end = clientId.length > CLIENT_ID_LENGTH_MAX ? -1 : clientId.search(CLIENT_SUFFIX);
  return end > 0 ? clientId.slice(0, end) : undefined;
}

/**
 * The default `client.id` is the group id and the process id. A configured one is often the name of
 * a pod, which adds one or two parts to the name of the application.
 */
function groupIdsIn(name: string): string[] {
  if (PROCESS_ID_SUFFIX.test(name)) return [name.replace(PROCESS_ID_SUFFIX, '')];
  const parts = name.split('-');
  return [name, parts.slice(0, -1).join('-'), parts.slice(0, -2).join('-')];
}
