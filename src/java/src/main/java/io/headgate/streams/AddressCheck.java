package io.headgate.streams;

import java.util.List;
import java.util.function.BiConsumer;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares what answers at Headgate's address with what answers as the brokers, and warns if the
 * application would stop with Headgate. It repeats that, because an address can lead elsewhere
 * later.
 */
final class AddressCheck {
  enum Result {
    UNKNOWN(null),
    CORRECT(null),
    THROUGH_GATEWAY(
        "bootstrap.servers leads to Headgate, so every record passes through it and processing"
            + " stops while it is down. Set bootstrap.servers to the brokers."),
    STANDALONE(
        "The Headgate in headgate.bootstrap.servers is standalone, so it knows neither the topics"
            + " nor the offsets of the brokers. Start it with --upstream and the brokers' address.");

    private final String warning;

    Result(String warning) {
      this.warning = warning;
    }
  }

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final long INTERVAL_MS = 60_000;
  private static final long RETRY_MS = 1_000;

  private final Member member;
  private Server headgate;
  private boolean hasClusterChanged;
  private long dueAtMs;

  private Result result = Result.UNKNOWN;

  /** Only the consumer's network thread writes this, but metrics reporters read it. */
  private volatile Server broker;

  AddressCheck(Member member) {
    this.member = member;
  }

  Result result() {
    return result;
  }

  boolean leadsToBrokers() {
    return broker != null && !broker.isHeadgate();
  }

  /** Returns true once after the brokers' address has begun to lead to another cluster. */
  boolean takeClusterChange() {
    boolean hasChanged = hasClusterChanged;
    hasClusterChanged = false;
    return hasChanged;
  }

  void headgateFound(Server server) {
    headgate = server;
    evaluate();
  }

  /**
   * @param askBroker sends a request to the broker that coordinates the placeholder
   */
  void poll(
      long nowMs, BiConsumer<AbstractRequest.Builder<?>, RequestCompletionHandler> askBroker) {
    if (headgate == null || nowMs < dueAtMs) {
      return;
    }
    dueAtMs = Long.MAX_VALUE;
    askBroker.accept(
        Server.probe(),
        probed ->
            askBroker.accept(
                new MetadataRequest.Builder(List.of(), false),
                metadata -> brokerAnswered(Server.of(probed), metadata)));
  }

  private void brokerAnswered(Server server, ClientResponse metadata) {
    boolean isComplete = server != null && metadata.hasResponse();
    dueAtMs = metadata.receivedTimeMs() + (isComplete ? INTERVAL_MS : RETRY_MS);
    if (isComplete) {
      broker = server;
      String clusterId = ((MetadataResponse) metadata.responseBody()).clusterId();
      hasClusterChanged |= member.cluster.forgetUnless(clusterId);
      evaluate();
    }
  }

  private void evaluate() {
    Result next = compare();
    if (next != result && next.warning != null) {
      LOG.warn("[{}] {}", member.threadName(), next.warning);
    }
    result = next;
  }

  private Result compare() {
    if (headgate.kind() == Server.Kind.STANDALONE) {
      return Result.STANDALONE;
    }
    if (broker == null) {
      return Result.UNKNOWN;
    }
    return broker.isHeadgate() ? Result.THROUGH_GATEWAY : Result.CORRECT;
  }
}
