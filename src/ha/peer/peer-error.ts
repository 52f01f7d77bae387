/**
 * Why an exchange with another instance failed.
 *
 * - `incompatible`: the instances' settings or versions do not match, so retrying cannot help.
 * - `unsent`: the call was not sent.
 * - `lost`: the call has no result, but the peer may have executed it or may still do so.
 */
export type PeerFault = 'incompatible' | 'unsent' | 'lost';

/** A failed exchange with another instance. The message is one line. */
export class PeerError extends Error {
  override readonly name = 'PeerError';
  readonly fault: PeerFault;

  constructor(fault: PeerFault, message: string) {
    super(message);
    this.fault = fault;
  }
}
