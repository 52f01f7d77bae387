package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.util.HashSet;
import java.util.Random;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;

/**
 * A stream thread that heartbeats as Kafka's client does, and writes and commits at random. Like
 * Kafka Streams at a shutdown, it also commits after its membership has ended.
 */
final class SimulatedThread {
  private static final int RETRY_BACKOFF_MS = 100;

  /** How long a request may take beyond the member's deadline, for the retry that learns of it. */
  private static final int RETRY_MARGIN_MS = 1_000;

  /** The correlation ids of the commits submitted outside the group or after a failed write. */
  final Set<Integer> forbiddenCommits = new HashSet<>();

  final boolean isTransactional;
  int failedWrites;
  int plainWritesOutsideGroup;
  int commits;
  long acceptedAtMs;

  /** Since when the thread has been a member without a leave or a fencing. */
  long memberSinceMs = Long.MAX_VALUE;

  private final RoutedClients clients;
  private final KafkaClient producer;
  private final FakeNetwork network;
  private final Random random;

  private int epoch;
  private long silentUntilMs;
  private int heartbeatsInFlight;
  private boolean hasFailedWrite;
  private boolean isCommitting;
  private Runnable retry;
  private long retryAtMs;
  private long commitStartedAtMs;
  private long writableAtMs;

  SimulatedThread(RoutedClients clients, Random random, boolean isTransactional) {
    this.clients = clients;
    this.random = random;
    this.isTransactional = isTransactional;
    producer = isTransactional ? clients.producer : clients.plainProducer;
    network = clients.network;
    writableAtMs = network.nowMs;
    clients.heartbeatTimer.reset(0);
  }

  /** The client sends a leave without waiting for the heartbeat in flight, and never repeats it. */
  void leave() {
    if (epoch > 0) {
      submit(clients.consumer, RoutedClients.heartbeat(-1), _ -> {});
      endMembership();
    }
  }

  void poll() {
    clients.heartbeatTimer.update();
    if (heartbeatsInFlight == 0
        && network.nowMs >= silentUntilMs
        && clients.heartbeatTimer.isExpired()) {
      heartbeat();
    }
    write();
    if (retry != null && network.nowMs >= retryAtMs) {
      Runnable due = retry;
      retry = null;
      due.run();
    } else if (!isCommitting && (isCommitDue() || random.nextInt(20) == 0)) {
      commit();
    }
    clients.consumer.poll(0, network.nowMs);
    producer.poll(0, network.nowMs);
    checkDeadlines();
  }

  private boolean isCommitDue() {
    return !isTransactional && clients.commitDueAtMs >= commitStartedAtMs;
  }

  private void checkDeadlines() {
    long limitMs = RoutedClients.WAIT_MAX_MS + RETRY_MARGIN_MS;
    assertTrue(network.nowMs - writableAtMs <= limitMs, "Writes were held beyond the deadline");
    assertTrue(
        !isTransactional || !isCommitting || network.nowMs - commitStartedAtMs <= limitMs,
        "A transaction waited beyond the deadline");
  }

  private void heartbeat() {
    int sentEpoch = epoch;
    long sinceMs = memberSinceMs;
    heartbeatsInFlight++;
    clients.heartbeatTimer.reset(5_000);
    submit(
        clients.consumer,
        RoutedClients.heartbeat(sentEpoch),
        response -> {
          heartbeatsInFlight--;
          if (sinceMs == memberSinceMs) {
            heartbeatAnswered(sentEpoch, response);
          }
        });
  }

  private void heartbeatAnswered(int sentEpoch, ClientResponse response) {
    if (Requests.isRetriable(response)) {
      clients.heartbeatTimer.reset(sentEpoch == 0 ? 0 : RETRY_BACKOFF_MS);
    } else if (Requests.hasError(response, Set.of(Errors.UNKNOWN_MEMBER_ID))) {
      endMembership();
    } else if (!Requests.isSuccess(response)) {
      fail("The thread died of " + response.responseBody().errorCounts().keySet());
    } else {
      epoch = ((StreamsGroupHeartbeatResponseData) response.responseBody().data()).memberEpoch();
      acceptedAtMs = network.nowMs;
      if (sentEpoch == 0) {
        memberSinceMs = network.nowMs;
        hasFailedWrite = false;
      }
    }
  }

  /**
   * The thread needs some time to close its tasks, and goes on writing and committing meanwhile.
   */
  private void endMembership() {
    epoch = 0;
    memberSinceMs = Long.MAX_VALUE;
    silentUntilMs = network.nowMs + random.nextInt(5_000);
    clients.heartbeatTimer.reset(0);
  }

  private void write() {
    boolean isHeld =
        !producer.ready(FakeNetwork.BROKER, network.nowMs)
            || producer.pollDelayMs(FakeNetwork.BROKER, network.nowMs) > 0;
    if (isHeld) {
      assertTrue(isTransactional, "A write without a transaction was held");
      return;
    }
    writableAtMs = network.nowMs;
    if (random.nextInt(10) == 0) {
      int reached = network.sent.size();
      submit(producer, RoutedClients.produce(), _ -> {});
      boolean hasFailed = network.sent.size() == reached;
      assertTrue(
          isTransactional || !hasFailed, "A write without a transaction did not reach the broker");
      plainWritesOutsideGroup += !isTransactional && epoch == 0 ? 1 : 0;
      hasFailedWrite |= hasFailed;
      failedWrites += hasFailed ? 1 : 0;
    }
  }

  /** A punctuator's transaction has no offsets. */
  private void commit() {
    int commitEpoch = epoch == 0 ? -1 : epoch;
    Runnable done = () -> commits++;
    Runnable end = () -> begin(producer, () -> RoutedClients.endTxn(true), done);
    if (!isTransactional) {
      begin(clients.consumer, () -> RoutedClients.commit(commitEpoch), done);
    } else if (random.nextInt(4) == 0) {
      end.run();
    } else {
      begin(producer, () -> RoutedClients.txnCommit(commitEpoch), end);
    }
  }

  private void begin(
      KafkaClient client, Supplier<AbstractRequest.Builder<?>> builder, Runnable onSuccess) {
    isCommitting = true;
    commitStartedAtMs = network.nowMs;
    retryAtMs = network.nowMs;
    retry = () -> attempt(client, builder, onSuccess);
  }

  private void attempt(
      KafkaClient client, Supplier<AbstractRequest.Builder<?>> builder, Runnable onSuccess) {
    int id =
        submit(
            client,
            builder.get(),
            response -> {
              isCommitting = Requests.isRetriable(response);
              if (isCommitting) {
                retryAtMs = network.nowMs + RETRY_BACKOFF_MS;
                retry = () -> attempt(client, builder, onSuccess);
              } else if (Requests.isSuccess(response)) {
                onSuccess.run();
              } else if (isTransactional) {
                submit(client, RoutedClients.endTxn(false), _ -> {});
              }
            });
    if (hasFailedWrite || epoch == 0) {
      forbiddenCommits.add(id);
    }
  }

  private int submit(
      KafkaClient client, AbstractRequest.Builder<?> builder, Consumer<ClientResponse> onResponse) {
    ClientRequest request = network.request(builder, onResponse::accept);
    client.send(request, network.nowMs);
    return request.correlationId();
  }
}
