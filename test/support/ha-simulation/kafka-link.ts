import { NO_VERSIONS } from '../../../src/upstream/broker-versions.ts';
import type { BrokerRequester } from '../../../src/upstream/client.ts';
import type { RequestOptions } from '../../../src/upstream/connection.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { type ApiName, apis, type RequestInput, type ResponseOf } from '../../../src/wire/apis.ts';
import { REQUEST_TIMEOUT_MS } from './parameters.ts';
import type { SimulatedProcess } from './simulated-time.ts';
import type { World } from './world.ts';

export type Message = {
  readonly api: ApiName;
  readonly groupId: unknown;
  readonly direction: 'request' | 'response';
};
/** Returns an additional delay in milliseconds, or {@link LOST}. */
export type Interceptor = (message: Message) => number;
export const LOST = Number.POSITIVE_INFINITY;

/** The network between one instance and Kafka. A request can still execute after its timeout. */
export class KafkaLink implements BrokerRequester {
  readonly versions = {
    ...NO_VERSIONS,
    ranges: new Map([[apis.JoinGroup.key, { min: 0, max: apis.JoinGroup.maxVersion }]]),
  };
  readonly interceptors = new Set<Interceptor>();
  readonly #world: World;
  readonly #process: SimulatedProcess;

  constructor(world: World, process: SimulatedProcess) {
    this.#world = world;
    this.#process = process;
  }

  withCoordinator<T>(
    _groupId: string,
    work: (coordinator: BrokerRequester) => Promise<T>,
  ): Promise<T> {
    return work(this);
  }

  request<N extends ApiName>(
    api: N,
    body: RequestInput<N>,
    { timeoutMs = REQUEST_TIMEOUT_MS }: RequestOptions = {},
  ): Promise<ResponseOf<N>> {
    const { time, kafka } = this.#world;
    const { groupId } = body as { groupId?: unknown };
    return new Promise((resolve, reject) => {
      const cancelTimeout = this.#process.after(timeoutMs, () =>
        reject(new UpstreamError('timeout', `${api} timed out`)),
      );
      const execute = async () => {
        const response = await kafka.execute(api, body);
        this.#process.deliver(this.#latencyMs({ api, groupId, direction: 'response' }), () => {
          cancelTimeout();
          resolve(response);
        });
      };
      time.after(this.#latencyMs({ api, groupId, direction: 'request' }), () => void execute());
    });
  }

  #latencyMs(message: Message): number {
    let latencyMs = this.#world.latencyMs();
    for (const intercept of this.interceptors) latencyMs += intercept(message);
    return latencyMs;
  }
}
