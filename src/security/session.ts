import { ANONYMOUS } from './authorize.ts';

/** The identity of a client connection. It is plain JSON, so that it can be sent to another instance. */
export type Session = {
  /** For example `User:alice`. A gateway uses it only in logs, because the cluster decides rights. */
  readonly principal: string;
  /** The number of completed SASL exchanges. A change invalidates cached authorization verdicts. */
  readonly generation: number;
  /** The wall-clock time by which the client must re-authenticate, if there is one. */
  readonly expiresAtMs?: number;
  /** The names in the client's verified certificate, if they select a client key. They are not relayed. */
  readonly certificateNames?: string;
};

export const ANONYMOUS_SESSION: Session = { principal: ANONYMOUS, generation: 0 };
