import { putLast } from '../../../machines/lib/put-last.ts';
import type { Handler, IncomingRequest } from '../../server/dispatch.ts';
import { isFlexibleApi } from '../../wire/apis.ts';

type Client = { readonly clientId: string; readonly clientHost: string };

const CLIENTS_MAX = 10_000;
const CLIENT_ID_LENGTH_MAX = 500;
/** Kafka Streams ends the client id of a thread's main consumer like this. */
const MAIN_CONSUMER = /-StreamThread-\d+-consumer$/;

/**
 * Recognizes the classic Streams consumers that have a source pattern. Their group requests list only
 * the matches, but they ask for the metadata of all topics, whereas other consumers name their topics.
 * Metadata and group requests use different connections, so a client is known by its host and id.
 */
export class PatternConsumers {
  readonly #clients = new Map<string, true>();

  /** Wraps the handler of Metadata, whose requests and responses stay unchanged. */
  observe(handler: Handler): Handler {
    return (request) => {
      this.#record(request);
      return handler(request);
    };
  }

  /** Whether the client's latest Metadata request to this gateway asked for all topics. */
  has(client: Client): boolean {
    return this.#clients.has(keyOf(client));
  }

  #record(request: IncomingRequest): void {
    const { clientId, connection } = request;
    if (clientId.length > CLIENT_ID_LENGTH_MAX || !MAIN_CONSUMER.test(clientId)) return;
    const key = keyOf({ clientId, clientHost: connection.clientHost });
    if (asksForAllTopics(request)) putLast(this.#clients, key, true, CLIENTS_MAX);
    else this.#clients.delete(key);
  }
}

function keyOf({ clientHost, clientId }: Client): string {
  return `${clientHost} ${clientId}`;
}

/** The body begins with the length of the topic list. Null is 0 in a flexible version, and otherwise -1. */
function asksForAllTopics({ apiKey, apiVersion, frame, bodyOffset }: IncomingRequest): boolean {
  return frame[bodyOffset] === (isFlexibleApi(apiKey, apiVersion) ? 0 : 0xff);
}
