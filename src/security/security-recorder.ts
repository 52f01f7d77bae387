import type { Clock, Log } from '../../actors/ports.ts';
import { printable } from '../lib/escape.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import type { Operation, ResourceType } from './authorize.ts';

export const PORT_KINDS = ['client', 'admin', 'metrics', 'peer'] as const;
export type PortKind = (typeof PORT_KINDS)[number];

export const FAILURE_REASONS = [
  'tls',
  'credentials',
  'mechanism',
  'protocol',
  'timeout',
  'expired',
  'unavailable',
] as const;
export type FailureReason = (typeof FAILURE_REASONS)[number];

export type AuthenticationFailure = {
  readonly port: PortKind;
  readonly reason: FailureReason;
  /** The remote address. */
  readonly client: string;
  /** Undefined until the client has sent a request. */
  readonly clientId?: string | undefined;
  /** The user of the session, or else the one that the client claims to be. */
  readonly principal?: string | undefined;
  /** The cause and the remedy. It must not contain anything that the client sent as a credential. */
  readonly detail: string;
};

export type Denial = {
  readonly client: string;
  readonly principal: string;
  readonly operation: Operation;
  readonly resourceType: ResourceType;
  readonly resourceName: string;
};

export interface SecurityRecorder {
  authenticationFailed(failure: AuthenticationFailure): void;
  /** Records a rejected request. Do not call it for entries that are only filtered from a list. */
  denied(denial: Denial): void;
}

const LOGGED_NAME_LENGTH_MAX = 256;
/** A broker's message can repeat the name that the client has claimed. */
const LOGGED_DETAIL_LENGTH_MAX = 2_000;

/**
 * Counts every event and logs a sample. Each kind of event has its own rate limit, so that a flood
 * of one kind does not hide the others.
 */
export function createSecurityRecorder(
  counters: SecurityRecorder,
  log: Log,
  clock: Clock,
): SecurityRecorder {
  const warningsByKind = new Map<string, Pick<Log, 'warn'>>();
  function warn(kind: string, fields: object, text: string): void {
    const warnings = warningsByKind.get(kind) ?? rateLimitedWarnings(log, clock);
    warningsByKind.set(kind, warnings);
    warnings.warn(fields, text);
  }
  return {
    authenticationFailed(failure) {
      counters.authenticationFailed(failure);
      const { port, reason, clientId, principal, detail } = failure;
      const fields = {
        ...failure,
        ...(clientId && { clientId: printable(clientId, LOGGED_NAME_LENGTH_MAX) }),
        ...(principal && { principal: printable(principal, LOGGED_NAME_LENGTH_MAX) }),
        detail: printable(detail, LOGGED_DETAIL_LENGTH_MAX),
      };
      warn(`${port} ${reason}`, fields, 'Authentication failed');
    },
    denied(denial) {
      counters.denied(denial);
      const resourceName = denial.resourceName.slice(0, LOGGED_NAME_LENGTH_MAX);
      const kind = `${denial.operation} ${denial.resourceType}`;
      warn(kind, { ...denial, resourceName }, 'Authorization denied');
    },
  };
}
