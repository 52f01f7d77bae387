import type { Clock, Log } from '../../../actors/ports.ts';
import {
  isThreadProducer,
  isThreadTransactionalId,
} from '../../../machines/model/stream-thread.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { decodeUpstreamResponse } from '../../upstream/decode-response.ts';
import { ERROR_CODES, errorName } from '../../wire/errors.ts';
import { type Forwarder, withLengthPrefix } from './forward.ts';

export type EndTxnDependencies = {
  readonly forwarder: Pick<Forwarder, 'link' | 'opaqueHandler' | 'closeOnFailure'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
};

/** The first version of EndTxn whose response can have PRODUCER_FENCED (KIP-588). */
const PRODUCER_FENCED_SINCE = 2;
/** A broker answers a commit with these errors after and during an abort of the transaction. */
const ABORT_ERRORS: readonly number[] = [
  ERROR_CODES.INVALID_TXN_STATE,
  ERROR_CODES.UNKNOWN_SERVER_ERROR,
];

/**
 * Forwards EndTxn, and answers with PRODUCER_FENCED if a stream thread's commit is rejected because of
 * an abort of its transaction, whether Headgate or the transaction timeout caused the abort. The
 * broker's own error would end the thread, whereas a fenced thread rejoins. The Java library does the
 * same in direct mode.
 *
 * The errors in `ABORT_ERRORS` do not prove that the commit failed. Fencing is safe for Kafka Streams,
 * which discards its tasks and resumes from the committed offsets. Another producer might send its
 * records again, so it gets the broker's response.
 */
export function endTxnHandler({ forwarder, clock, log }: EndTxnDependencies): Handler {
  const forward = forwarder.opaqueHandler();
  const warnings = rateLimitedWarnings(log, clock);

  function reportAbortAsFencing(request: IncomingRequest, frame: Buffer): HandlerResult {
    const response = decodeUpstreamResponse('EndTxn', request.apiVersion, frame);
    if (!ABORT_ERRORS.includes(response.errorCode)) return withLengthPrefix(frame);
    const { committed, transactionalId } = decodeBody('EndTxn', request);
    if (!committed || !isThreadTransactionalId(transactionalId)) return withLengthPrefix(frame);
    warnings.warn(
      { clientId: request.clientId, transactionalId, brokerError: errorName(response.errorCode) },
      "A broker rejected a stream thread's commit, as it can after an abort. The thread gets PRODUCER_FENCED instead, so that it rejoins.",
    );
    return reply('EndTxn', request, { ...response, errorCode: ERROR_CODES.PRODUCER_FENCED });
  }

  return (request) => {
    if (request.apiVersion < PRODUCER_FENCED_SINCE || !isThreadProducer(request.clientId))
      return forward(request);
    const forwarded = forwarder.link(request.connection).forward(request);
    return forwarder.closeOnFailure(
      request,
      forwarded.then((frame) => reportAbortAsFencing(request, frame)),
    );
  };
}
