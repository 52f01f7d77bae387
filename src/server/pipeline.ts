/** The stages that a request passes through. See "Path of a request" in docs/internals/architecture.md. */

import { apiByKey } from '../wire/apis.ts';
import type { Handler } from './dispatch.ts';
import type { HandlerEntry, HandlerTable } from './handler-table.ts';

/** Outermost first. The order protects security: each stage trusts the checks of those before it. */
const STAGE_ORDER = [
  // With SASL: admits only ApiVersions and SASL requests until the client has logged in.
  'authentication',
  // Logs the requests that change a group from outside, with their callers and outcomes.
  'audit',
  // With `store=kafka`: sends a group's request to the owner of its shard, where it enters the next stage.
  'relay',
  // Notices the requests that may keep a member with a takeover timeout from sending heartbeats.
  'disturbances',
  // Records the joins that a later stage refuses, for the log and the diagnosis.
  'refusals',
  // In a gateway, if the cluster identifies each client of this or another instance: asks the cluster for the client's rights.
  'authorization',
  // In a gateway: sends a classic group request or a commit to its sender's current coordinator.
  'migration',
  // In a gateway: routes a request to the cluster, the local stage or both.
  'gateway',
  // Answers from Headgate's own state.
  'local',
] as const;

export type StageName = (typeof STAGE_ORDER)[number];

/**
 * Returns a handler for each API that the stage takes part in. The handler either answers a request or
 * calls a later handler. Other APIs skip the stage at no cost.
 *
 * @param next The handlers of the later stages together.
 * @param local The handlers of the local stage alone.
 */
export type Stage = (next: HandlerTable, local: HandlerTable) => Iterable<HandlerEntry>;

export type Stages = { readonly [N in StageName]?: Stage | undefined };

/**
 * Composes the stages into one handler per API, once at startup.
 *
 * @throws Error if a stage has two handlers for one API.
 */
export function composePipeline(stages: Stages): HandlerTable {
  let next: HandlerTable = new Map();
  let local = next;
  for (const name of STAGE_ORDER.toReversed()) {
    const own = new Map<number, Handler>();
    for (const [key, handler] of stages[name]?.(next, local) ?? []) {
      if (own.has(key)) {
        const api = apiByKey(key)?.name ?? `API key ${key}`;
        throw new Error(`The ${name} stage has two handlers for ${api}`);
      }
      own.set(key, handler);
    }
    if (name === 'local') local = own;
    next = new Map([...next, ...own]);
  }
  return next;
}
