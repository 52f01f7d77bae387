import { type ApiName, apis } from '../wire/apis.ts';
import type { Handler } from './dispatch.ts';

/** Handlers by API key. */
export type HandlerTable = ReadonlyMap<number, Handler>;
export type HandlerEntry = readonly [apiKey: number, handler: Handler];

/** Converts handlers by name. Give the type argument to have the compiler report an omission. */
export function handlerEntries<N extends ApiName>(
  handlers: Readonly<Record<N, Handler>>,
): HandlerEntry[] {
  return (Object.keys(handlers) as N[]).map((name) => [apis[name].key, handlers[name]]);
}

/** @throws Error if the table has no handler for the API. */
export function handlerOf(table: HandlerTable, name: ApiName): Handler {
  const handler = table.get(apis[name].key);
  if (handler === undefined) throw new Error(`Missing handler for ${name}`);
  return handler;
}
