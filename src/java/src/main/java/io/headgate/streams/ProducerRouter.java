package io.headgate.streams;

import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Set;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.EndTxnResponseData;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.OffsetFetchRequest;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Routes the offset commits of a stream thread's producer, and stops the transactional writes of a
 * member that may have been removed.
 *
 * <p>Any other write is neither held nor failed. Under at-least-once, Kafka Streams keeps the
 * stores of a lost task, in which an operator may have noted that it has emitted the record.
 */
final class ProducerRouter extends Router {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final long CHECK_BACKOFF_MS = 100;
  private static final Set<Errors> ABORT_ERRORS =
      Set.of(Errors.INVALID_TXN_STATE, Errors.UNKNOWN_SERVER_ERROR);

  /** A transaction's EndTxn request that waits for permission to commit. */
  private static final class HeldCommit {
    private final ClientRequest request;
    private boolean isChecked;
    private long checkAtMs;

    HeldCommit(ClientRequest request, boolean isChecked) {
      this.request = request;
      this.isChecked = isChecked;
    }
  }

  private final boolean isTransactional;

  /** Whether a coordinator has accepted offsets, and so the member, in the open transaction. */
  private boolean hasOffsets;

  /** A producer has at most one transactional request in flight. */
  private HeldCommit held;

  ProducerRouter(
      KafkaClient client, Member member, List<InetSocketAddress> servers, boolean isTransactional) {
    super(client, member, servers);
    this.isTransactional = isTransactional;
  }

  /** The producer keeps its batches while it is told that no broker is ready for them. */
  @Override
  public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
    Object result = super.invoke(proxy, method, args);
    return switch (KafkaInternals.signatureOf(method)) {
      case "ready(Node,long)" -> (Boolean) result && !holdsWrites();
      case "pollDelayMs(Node,long)" -> holdsWrites() ? RETRY_MS : result;
      case "inFlightRequestCount()" -> (Integer) result + waitingCount();
      default -> result;
    };
  }

  @Override
  void route(ClientRequest request, long nowMs) {
    switch (request.apiKey()) {
      case PRODUCE -> {
        // Kafka Streams handles this error as the loss of its tasks.
        if (isTransactional && !member.state().isInGroup()) {
          respond(Requests.error(request, Errors.INVALID_PRODUCER_EPOCH, nowMs));
        } else {
          client.send(request, nowMs);
        }
      }
      case TXN_OFFSET_COMMIT -> {
        if (!member.state().isInGroup()) {
          respond(Requests.error(request, Errors.PRODUCER_FENCED, nowMs));
        } else {
          commitOffsets(request, nowMs);
        }
      }
      case END_TXN -> endTransaction(request, nowMs);
      default -> client.send(request, nowMs);
    }
  }

  @Override
  int waitingCount() {
    return super.waitingCount() + (held == null ? 0 : 1);
  }

  @Override
  long runTimers(long nowMs) {
    if (!member.state().isInGroup()) {
      headgate.abort(nowMs);
    }
    if (held != null) {
      advance(held, nowMs);
    }
    return Long.MAX_VALUE;
  }

  private boolean holdsWrites() {
    return isTransactional && member.state() == Member.State.HELD;
  }

  private void endTransaction(ClientRequest request, long nowMs) {
    if (!((EndTxnRequestData) Requests.inspect(request).data()).committed()) {
      member.setTransactionWaiting(false);
      client.send(request, nowMs);
    } else if (!member.state().isInGroup()) {
      respond(Requests.error(request, Errors.PRODUCER_FENCED, nowMs));
    } else {
      held = new HeldCommit(Requests.observed(request, this::reportAbortAsFencing), hasOffsets);
    }
    hasOffsets = false;
  }

  private void commitOffsets(ClientRequest request, long nowMs) {
    TxnOffsetCommitRequestData data = (TxnOffsetCommitRequestData) Requests.inspect(request).data();
    ClientRequest observed = Requests.observed(request, this::offsetsAnswered);
    if (commit(observed, KafkaInternals.generation(data), nowMs)) {
      headgate.setIdle();
    } else {
      member.setTransactionWaiting(true);
    }
  }

  private void offsetsAnswered(ClientResponse response) {
    hasOffsets = Requests.isSuccess(response);
    if (!Requests.isRetriable(response)) {
      member.setTransactionWaiting(false);
    }
  }

  /**
   * The broker gives these errors during and after its abort of the transaction, and they would end
   * the stream thread. Fencing is safe whatever the outcome, because Kafka Streams then discards
   * its tasks and its producer.
   */
  private void reportAbortAsFencing(ClientResponse response) {
    if (Requests.hasError(response, ABORT_ERRORS)) {
      EndTxnResponseData data = (EndTxnResponseData) response.responseBody().data();
      LOG.warn(
          "[{}] The broker answered a commit with {}, as it can after a transaction timeout."
              + " This thread drops its tasks and rejoins.",
          member.threadName(),
          Errors.forCode(data.errorCode()));
      data.setErrorCode(Errors.PRODUCER_FENCED.code());
    }
  }

  private void advance(HeldCommit commit, long nowMs) {
    ClientRequest request = commit.request;
    // The network client identifies a node by its id alone.
    Node coordinator = new Node(Integer.parseInt(request.destination()), "", -1);
    Member.State state = member.state();
    if (!state.isInGroup()) {
      finish(Requests.error(request, Errors.PRODUCER_FENCED, nowMs));
    } else if (Requests.hasExpired(request, nowMs) || client.connectionFailed(coordinator)) {
      finish(Requests.disconnect(request, nowMs));
    } else if (!commit.isChecked) {
      checkMembership(commit, nowMs);
    } else if (state == Member.State.HELD) {
      member.setTransactionWaiting(true);
    } else if (client.isReady(coordinator, nowMs)) {
      held = null;
      member.setTransactionWaiting(false);
      client.send(request, nowMs);
    }
  }

  /**
   * No coordinator would otherwise validate a transaction without offsets, such as a punctuator's.
   */
  private void checkMembership(HeldCommit commit, long nowMs) {
    if (nowMs < commit.checkAtMs) {
      return;
    }
    commit.checkAtMs = Long.MAX_VALUE;
    Identity identity = member.identity();
    if (identity != null) {
      headgate.setIdle();
      checkIdentity(identity, nowMs, response -> checked(commit, response));
      return;
    }
    member.setTransactionWaiting(true);
    OffsetFetchRequestData fetch =
        new OffsetFetchRequestData().setGroups(List.of(member.fetchFields().setTopics(List.of())));
    askHeadgate(
        newRequest(
            OffsetFetchRequest.Builder.forTopicNames(fetch, false),
            nowMs,
            response -> {
              checked(commit, response);
              if (held == commit && Requests.hasError(response, Set.of(Errors.UNKNOWN_MEMBER_ID))) {
                finish(Requests.error(commit.request, Errors.PRODUCER_FENCED, nowMs));
              }
            }),
        nowMs);
  }

  private static void checked(HeldCommit commit, ClientResponse response) {
    commit.isChecked = Requests.isSuccess(response);
    commit.checkAtMs = response.receivedTimeMs() + CHECK_BACKOFF_MS;
  }

  private void finish(ClientResponse response) {
    held = null;
    respond(response);
  }
}
