import type { Clock, Log } from '../../../actors/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import type { Instance, ShardDirectory } from '../ownership/shard-directory.ts';
import type { PeerChannel } from './peer-channel.ts';
import type { PeerError } from './peer-error.ts';

export type PeersDependencies = {
  readonly directory: ShardDirectory;
  /** Rejects with `PeerError`. */
  readonly connect: (instance: Instance, signal: AbortSignal) => Promise<PeerChannel>;
  readonly onConnected: (channel: PeerChannel) => void;
  readonly clock: Clock;
  readonly log: Log;
};

type PeerState =
  | {
      readonly type: 'connecting' | 'waiting';
      readonly cancel: () => void;
      readonly error: PeerError | undefined;
    }
  | { readonly type: 'connected'; readonly channel: PeerChannel };

const RECONNECT_MS = 250;
/** How long an instance that is leaving may take to complete the calls in flight. */
export const DRAIN_MS = 1_000;

/** Keeps one channel open to each of the other live instances. */
export class Peers {
  readonly #deps: PeersDependencies;
  readonly #states = new Map<string, PeerState>();
  readonly #draining = new Set<PeerChannel>();
  readonly #warnings: Pick<Log, 'warn'>;
  #isClosed = false;

  constructor(deps: PeersDependencies) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
    deps.directory.onChange(() => this.#reconcile());
  }

  /** Returns undefined while the instance is not connected. */
  channel(instanceId: string): PeerChannel | undefined {
    const state = this.#states.get(instanceId);
    return state?.type === 'connected' ? state.channel : undefined;
  }

  /** Returns the error of the latest attempt to connect to an instance, if that attempt failed. */
  error(instanceId: string): PeerError | undefined {
    const state = this.#states.get(instanceId);
    return state?.type === 'connected' ? undefined : state?.error;
  }

  counts(): { readonly connected: number; readonly unreachable: number } {
    const connected = [...this.#states.values()].filter(({ type }) => type === 'connected').length;
    return { connected, unreachable: this.#states.size - connected };
  }

  close(): void {
    this.#isClosed = true;
    this.#reconcile();
    for (const channel of this.#draining) channel.close('This instance is stopping');
  }

  #reconcile(): void {
    const { directory } = this.#deps;
    const wanted = this.#isClosed
      ? []
      : directory.instances().filter(({ id }) => id !== directory.selfId);
    for (const [instanceId, state] of this.#states) {
      if (wanted.some(({ id }) => id === instanceId)) continue;
      this.#states.delete(instanceId);
      if (state.type === 'connected') void this.#drain(state.channel);
      else state.cancel();
    }
    for (const instance of wanted) if (!this.#states.has(instance.id)) void this.#connect(instance);
  }

  async #drain(channel: PeerChannel): Promise<void> {
    this.#draining.add(channel);
    await channel.drain(DRAIN_MS);
    this.#draining.delete(channel);
  }

  async #connect(instance: Instance): Promise<void> {
    const { id } = instance;
    const attempt = new AbortController();
    this.#states.set(id, {
      type: 'connecting',
      cancel: () => attempt.abort(),
      error: this.error(id),
    });
    let channel: PeerChannel;
    try {
      channel = await this.#deps.connect(instance, attempt.signal);
    } catch (error) {
      if (!attempt.signal.aborted) this.#retry(instance, error as PeerError);
      return;
    }
    if (attempt.signal.aborted) return channel.close('The instance has left');
    this.#states.set(id, { type: 'connected', channel });
    this.#deps.onConnected(channel);
    const reason = await channel.closed;
    if (this.channel(id) !== channel) return;
    this.#deps.log.info({ instanceId: id, reason }, 'The connection to another instance closed');
    this.#retry(instance, undefined);
  }

  #retry(instance: Instance, error: PeerError | undefined): void {
    const { id } = instance;
    // A single failure is normal when an instance stops before the others learn that it has left.
    if (error !== undefined && this.error(id) !== undefined)
      this.#warnings.warn({ instanceId: id }, error.message);
    const cancel = this.#deps.clock.after(RECONNECT_MS, () => void this.#connect(instance));
    this.#states.set(id, { type: 'waiting', cancel, error });
  }
}
