import { EventEmitter } from 'node:events';
import type { Duplex } from 'node:stream';
import { LOST } from './kafka-link.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import type { World } from './world.ts';

/** Returns an additional delay in milliseconds for a packet between instances, or {@link LOST}. */
export type PeerInterceptor = (from: SimulatedInstance, to: SimulatedInstance) => number;

const RETRANSMIT_MS = 200;

/** The TCP connections between instances. */
export class PeerNetwork {
  readonly interceptors = new Set<PeerInterceptor>();
  readonly #world: World;
  readonly #sockets = new Set<PeerSocket>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Whether a running instance still has a connection whose packets are dropped. */
  get hasDeadConnection(): boolean {
    return [...this.#sockets].some(
      ({ isForgotten, instance }) => isForgotten && instance.process.isAlive,
    );
  }

  /** Returns the two ends of a new connection. */
  connect(from: SimulatedInstance, to: SimulatedInstance): readonly [Duplex, Duplex] {
    const ends = [new PeerSocket(this.#world, from), new PeerSocket(this.#world, to)] as const;
    [ends[0].other, ends[1].other] = [ends[1], ends[0]];
    for (const end of ends) this.#sockets.add(end.on('close', () => this.#sockets.delete(end)));
    return ends as unknown as readonly [Duplex, Duplex];
  }

  latencyMs(from: SimulatedInstance, to: SimulatedInstance): number {
    let latencyMs = this.#world.latencyMs();
    for (const intercept of this.interceptors) latencyMs += intercept(from, to);
    return latencyMs;
  }

  /** Closes the instance's sockets, as its kernel does after a crash. Written bytes are still sent. */
  closeSockets(instance: SimulatedInstance): void {
    for (const socket of this.#sockets) if (socket.instance === instance) socket.destroy();
  }

  /** Silently drops all further packets of the instance's present connections, as a firewall can. */
  forgetConnections(instance: SimulatedInstance): void {
    for (const socket of this.#sockets) {
      if (socket.instance === instance || socket.other.instance === instance)
        socket.isForgotten = true;
    }
  }
}

/** The part of a socket that a peer channel uses. Bytes arrive in order, and a loss delays them. */
class PeerSocket extends EventEmitter {
  readonly instance: SimulatedInstance;
  readonly writableLength = 0;
  other: PeerSocket = this;
  writable = true;
  isForgotten = false;
  readonly #world: World;
  readonly #unsent: (Buffer | 'end')[] = [];
  #isSending = false;
  #isDestroyed = false;

  constructor(world: World, instance: SimulatedInstance) {
    super();
    this.#world = world;
    this.instance = instance;
  }

  write(bytes: Buffer | 'end'): void {
    this.#unsent.push(bytes);
    if (!this.#isSending) this.#send();
  }

  end(): void {
    if (this.writable) this.write('end');
    this.writable = false;
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.end();
    this.instance.process.soon(() => this.emit('close'));
  }

  #send(): void {
    const { time, peerNetwork } = this.#world;
    const { other } = this;
    this.#isSending = this.#unsent.length > 0;
    if (!this.#isSending || this.isForgotten || other.#isDestroyed) return;
    const latencyMs = peerNetwork.latencyMs(this.instance, other.instance);
    if (latencyMs === LOST) {
      time.after(RETRANSMIT_MS, () => this.#send());
      return;
    }
    const segments = this.#unsent.splice(0);
    other.instance.process.deliver(latencyMs, () => {
      for (const segment of segments) {
        if (segment === 'end') other.destroy();
        else if (!other.#isDestroyed) other.emit('data', segment);
      }
      this.#send();
    });
  }
}
