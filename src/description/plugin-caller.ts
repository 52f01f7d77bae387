import { inspect } from 'node:util';
import type { Clock, Log } from '../../actors/ports.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { DescriptionMetrics, PluginOperation } from '../observe/description-metrics.ts';

export type PluginResult<T> =
  | { readonly ok: true; readonly value: T }
  | {
      readonly ok: false;
      readonly reason: string;
      readonly permanent: boolean;
      /** Set if the call timed out. Resolves when the call eventually settles. */
      readonly lateCompletion?: Promise<unknown>;
    };

export type PluginCallerOptions = {
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: DescriptionMetrics;
};

/** Failure reasons are truncated, because they are copied into responses and the journal. */
const REASON_LENGTH_MAX = 1_000;

/** Calls the topology description plugin with a deadline, and counts and logs the outcome. */
export class PluginCaller {
  readonly #options: PluginCallerOptions;
  readonly #warnings: Pick<Log, 'warn'>;

  constructor(options: PluginCallerOptions) {
    this.#options = options;
    this.#warnings = rateLimitedWarnings(options.log, options.clock);
  }

  /** Runs one plugin operation. An error or a timeout is returned as a result and never thrown. */
  async call<T>(
    operation: PluginOperation,
    groupId: string,
    invoke: () => Promise<T>,
  ): Promise<PluginResult<T>> {
    const { clock, timeoutMs, metrics } = this.#options;
    const pending = settle(invoke);
    const result: PluginResult<T> = (await withTimeout(clock, timeoutMs, pending)) ?? {
      ok: false,
      reason: `The plugin did not respond within ${timeoutMs} ms`,
      permanent: false,
      lateCompletion: pending,
    };
    if (result.ok) metrics.pluginCalled(operation, 'success');
    else this.reportFailure(operation, groupId, result.reason);
    return result;
  }

  reportFailure(operation: PluginOperation, groupId: string, reason: string): void {
    this.#options.metrics.pluginCalled(operation, 'error');
    this.#warnings.warn({ groupId, reason }, `Cannot ${operation} a topology description`);
  }
}

/**
 * Converts a call's outcome to a result. Throwing synchronously or returning no promise is a bug in
 * the plugin, so it counts as a permanent failure.
 */
async function settle<T>(invoke: () => Promise<T>): Promise<PluginResult<T>> {
  let returnedPromise = false;
  try {
    const pending = invoke();
    returnedPromise = typeof pending?.then === 'function';
    if (!returnedPromise) throw new TypeError('The plugin did not return a promise');
    return { ok: true, value: await pending };
  } catch (error) {
    const permanent = !returnedPromise || Object(error).permanent === true;
    const reason = error instanceof Error ? String(error.message) : inspect(error);
    return { ok: false, reason: reason.slice(0, REASON_LENGTH_MAX), permanent };
  }
}
