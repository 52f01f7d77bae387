import { TrafficMeter } from '../../../../test/support/gateway/traffic-meter.ts';
import { freePorts } from '../../../../test/support/oracle.ts';
import type { Addresses } from '../case-run.ts';

/** The bootstrap port, and the ports of the node ids 0 to 3. */
const HEADGATE_PORTS = 5;

export type Peer = 'brokers' | 'headgate' | 'both';

const portOf = (address: string): number => Number(address.split(':')[1]);

/** Returns a proxy that replaces these ports in every response, and its `bootstrap.servers`. */
export async function openProxy(
  ports: readonly number[],
): Promise<{ readonly meter: TrafficMeter; readonly addresses: readonly string[] }> {
  const meter = new TrafficMeter();
  const first = await freePorts(ports.length);
  for (const [index, port] of ports.entries()) await meter.listenForBroker(first + index, port);
  return { meter, addresses: ports.map((_, index) => `127.0.0.1:${first + index}`) };
}

export function openBrokerProxy(bootstrap: string): ReturnType<typeof openProxy> {
  return openProxy(bootstrap.split(',').map(portOf));
}

/** The proxies through which applications reach the brokers and HAProxy. */
export class Links {
  readonly addresses: Addresses;
  readonly #meters: Readonly<Record<Peer, readonly TrafficMeter[]>>;

  private constructor(addresses: Addresses, brokers: TrafficMeter, headgate: TrafficMeter) {
    this.addresses = addresses;
    this.#meters = { brokers: [brokers], headgate: [headgate], both: [brokers, headgate] };
  }

  static async open(to: Addresses): Promise<Links> {
    const brokers = await openBrokerProxy(to.brokers);
    const headgate = await openProxy(
      Array.from({ length: HEADGATE_PORTS }, (_, index) => portOf(to.headgate) + index),
    );
    const addresses = { brokers: brokers.addresses.join(), headgate: headgate.addresses[0] ?? '' };
    return new Links(addresses, brokers.meter, headgate.meter);
  }

  /** Resets or silently holds all connections to a peer, until {@link heal}. */
  cut(peer: Peer, how: 'reset' | 'hold'): void {
    for (const meter of this.#meters[peer]) {
      if (how === 'hold') meter.partition();
      else {
        meter.refuseConnections();
        meter.cutOff('');
      }
    }
  }

  dropHeadgateCloses(isDropping: boolean): void {
    for (const meter of this.#meters.headgate) meter.dropsCloses = isDropping;
  }

  heal(): void {
    for (const meter of this.#meters.both) meter.restore();
  }

  close(): void {
    for (const meter of this.#meters.both) meter.close();
  }
}
