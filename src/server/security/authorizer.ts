import {
  OPERATION_CODES,
  OPERATIONS_BY_RESOURCE_TYPE,
  type Operation,
  type ResourceType,
  type Right,
} from '../../security/authorize.ts';
import type { IncomingConnection, IncomingRequest } from '../dispatch.ts';

/** The connection on which a request arrived. An authorizer may cache verdicts by its identity. */
export type Requester = Pick<IncomingConnection, 'principal' | 'clientHost' | 'hasOtherIdentity'>;

/** Decides whether a client may perform an operation on a resource. */
export interface Authorizer {
  /**
   * Handlers call this on every request, so it must be cheap and must not perform I/O.
   *
   * @param purpose `filter` if a negative verdict rejects nothing by itself, as when it only hides
   *   an entry of a list. Such a verdict is not counted or logged as a denial.
   */
  allows(
    requester: Requester,
    operation: Operation,
    type: ResourceType,
    name: string,
    purpose?: 'filter',
  ): boolean;
  /**
   * Fetches verdicts that could not be derived from the request, so that {@link allows} knows them.
   * Resolves to false if any is unavailable. An authorizer that decides locally omits this method.
   */
  readonly prepare?:
    | ((request: IncomingRequest, rights: readonly Right[]) => Promise<boolean>)
    | undefined;
  /** Whether a running member may proceed on earlier permissions, without calling `prepare`. */
  admits?(request: IncomingRequest, rights: readonly Right[]): boolean;
  /** False for a client that is allowed everything. If this is omitted, every client is checked. */
  checks?(requester: Requester): boolean;
  /** True until a client is checked for the first time, if only some clients are. */
  readonly isDormant?: boolean;
}

/** The default when no authorizer is configured. */
export const allowAll: Authorizer = { allows: () => true, checks: () => false };

/** Whether the authorizer can deny this client anything. */
export function isChecked(authorizer: Authorizer, requester: Requester): boolean {
  return authorizer.checks?.(requester) ?? true;
}

/** Returns the AuthorizedOperations bit field of a resource for the given client. */
export function authorizedOperations(
  authorizer: Authorizer,
  requester: Requester,
  type: ResourceType,
  name: string,
): number {
  let bits = 0;
  for (const operation of OPERATIONS_BY_RESOURCE_TYPE[type]) {
    if (authorizer.allows(requester, operation, type, name, 'filter'))
      bits |= 1 << OPERATION_CODES[operation];
  }
  return bits;
}

/** Returns the topics that the client may describe, or undefined if a verdict is unavailable. */
export async function describableTopics(
  authorizer: Authorizer,
  request: IncomingRequest,
  topics: readonly string[],
): Promise<ReadonlySet<string> | undefined> {
  const names = [...new Set(topics)];
  const rights = names.map((name): Right => ({ operation: 'DESCRIBE', type: 'TOPIC', name }));
  if ((await authorizer.prepare?.(request, rights)) === false) return undefined;
  return new Set(
    names.filter((name) =>
      authorizer.allows(request.connection, 'DESCRIBE', 'TOPIC', name, 'filter'),
    ),
  );
}
