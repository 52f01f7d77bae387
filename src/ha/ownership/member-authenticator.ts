import type { Clock } from '../../../actors/ports.ts';
import {
  decodeSubscription,
  encode,
  isProven,
  type ProofContext,
  type ShardMap,
  type Stranger,
  type Subscription,
  toStrangers,
} from './group-protocol.ts';
import type { GroupMember } from './instance-group.ts';

export type MemberAuthenticatorOptions = {
  readonly selfId: string;
  readonly groupId: string;
  readonly shardCount: number;
  readonly sessionTimeoutMs: number;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Returns the current values of the peer secrets. */
  readonly secrets: () => readonly string[];
  /** Authenticates an instance on its peer port. Resolves to undefined if that fails. */
  readonly identify: (instance: Stranger) => Promise<'current' | 'legacy' | undefined>;
};

type Place = Pick<ProofContext, 'memberId' | 'generationId'>;

/**
 * Decides which documents of the instance group come from holders of the peer secret.
 *
 * A legacy instance sends no proofs, so it is authenticated by a handshake on its peer port. The
 * same connection shows that it is a legacy instance, so nobody can pass off a current one as such.
 */
export class MemberAuthenticator {
  readonly #options: MemberAuthenticatorOptions;
  #legacyIds = new Set<string>();
  #strangers: readonly Stranger[] = [];
  #nextProbeMs = 0;
  #hasRecognizedStranger = false;

  constructor(options: MemberAuthenticatorOptions) {
    this.#options = options;
  }

  /** Whether a stranger has passed a handshake since this instance last joined. */
  get hasRecognizedStranger(): boolean {
    return this.#hasRecognizedStranger;
  }

  /** The next assignment takes account of every handshake so far. */
  joining(): void {
    this.#hasRecognizedStranger = false;
  }

  sign(document: Subscription | ShardMap, place: Place): Buffer {
    return encode(document, this.#contextFor(place));
  }

  /** Omits the members whose subscription is invalid. */
  classify(members: readonly GroupMember[]): Record<'proven' | 'unproven', Subscription[]> {
    const result = { proven: [] as Subscription[], unproven: [] as Subscription[] };
    for (const { memberId, metadata } of members) {
      const subscription = decodeSubscription(metadata, this.#options.shardCount);
      if (subscription === undefined) continue;
      const { instance, shards } = subscription;
      if (isProven(metadata, this.#contextFor({ memberId }))) result.proven.push(subscription);
      else if (this.#legacyIds.has(instance.id)) result.proven.push({ instance, shards });
      else result.unproven.push(subscription);
    }
    return result;
  }

  /**
   * Returns the authenticated legacy instances that may have written an unproven map, or `proven`.
   * A legacy leader does not identify itself, so any legacy member counts.
   */
  async findAuthors(bytes: Buffer, map: ShardMap, place: Place): Promise<'proven' | string[]> {
    if (isProven(bytes, this.#contextFor(place))) {
      const known = (map.unproven ?? []).filter(({ id }) => this.#legacyIds.has(id));
      this.#legacyIds = new Set([...(map.legacy ?? []), ...known.map(({ id }) => id)]);
      this.#suspect(map.unproven ?? []);
      return 'proven';
    }
    const listed = () => map.instances.map(({ id }) => id).filter((id) => this.#legacyIds.has(id));
    this.#legacyIds = new Set(listed());
    this.#suspect([]);
    const identifying = Promise.all(this.#unknown(map.instances).map((one) => this.#identify(one)));
    if (this.#legacyIds.size === 0) await identifying;
    return listed();
  }

  /** Forgets all legacy instances, and waits for a member of this rejected map to be recognized. */
  distrust(map: ShardMap): void {
    this.#legacyIds.clear();
    this.#strangers = this.#unknown(map.instances);
  }

  /** Attempts a handshake with the strangers, at most once per session timeout. */
  probe(): void {
    const { clock, sessionTimeoutMs } = this.#options;
    if (this.#strangers.length === 0 || clock.monotonicMs() < this.#nextProbeMs) return;
    this.#nextProbeMs = clock.monotonicMs() + sessionTimeoutMs;
    for (const stranger of this.#unknown(this.#strangers)) {
      void this.#identify(stranger).then((isAuthentic) => {
        this.#hasRecognizedStranger ||= isAuthentic;
      });
    }
  }

  #suspect(strangers: readonly Stranger[]): void {
    const isNew = ({ id }: Stranger) => this.#strangers.every((known) => known.id !== id);
    if (strangers.some(isNew)) this.#nextProbeMs = 0;
    this.#strangers = strangers;
  }

  #unknown(instances: readonly Stranger[]): Stranger[] {
    const { selfId } = this.#options;
    return toStrangers(instances.filter(({ id }) => id !== selfId && !this.#legacyIds.has(id)));
  }

  async #identify(instance: Stranger): Promise<boolean> {
    const release = await this.#options.identify(instance);
    if (release === 'legacy') this.#legacyIds.add(instance.id);
    return release !== undefined;
  }

  #contextFor(place: Place): ProofContext {
    return { ...place, groupId: this.#options.groupId, secrets: this.#options.secrets() };
  }
}
