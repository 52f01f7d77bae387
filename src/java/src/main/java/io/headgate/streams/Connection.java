package io.headgate.streams;

import java.util.function.BiPredicate;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.Node;

/**
 * A connection that the library opens on the application's network client. Kafka's own timeouts
 * would wait 30 seconds for a frozen server, which accepts connections but never responds.
 */
final class Connection {
  enum Status {
    PENDING,
    READY,
    /** The next poll starts another attempt. */
    FAILED
  }

  private enum State {
    CLOSED,
    CONNECTING,
    /** The server has been asked whether it is Headgate. */
    PROBING,
    /** Headgate's cluster is being compared with that of the brokers. */
    CHECKING,
    OPEN,
    /** The connection is not in use, and may fail unnoticed. It is probed before its next use. */
    IDLE
  }

  private static final int SETUP_TIMEOUT_FIRST_MS = 1_500;
  private static final int SETUP_TIMEOUT_MAX_MS = 24_000;
  private static final long WRONG_SERVER_BACKOFF_MS = 1_000;

  private final KafkaClient client;
  private final Member member;
  private final Node node;
  private final BiPredicate<Node, Server> onProbed;
  private State state = State.CLOSED;
  private ClusterCheck check;
  private long setupTimeoutMs = SETUP_TIMEOUT_FIRST_MS;
  private long startedAtMs;
  private long retryAtMs;

  /**
   * @param onProbed null for a broker. Otherwise the connection opens only if this accepts the
   *     server, and the server passes a {@link ClusterCheck}.
   */
  Connection(KafkaClient client, Member member, Node node, BiPredicate<Node, Server> onProbed) {
    this.client = client;
    this.member = member;
    this.node = node;
    this.onProbed = onProbed;
  }

  /** Returns any broker that is ready for a request, or null. */
  static Node readyBroker(KafkaClient client, long nowMs) {
    Node broker = client.leastLoadedNode(nowMs).node();
    return broker != null && client.ready(broker, nowMs) ? broker : null;
  }

  Node node() {
    return node;
  }

  Status poll(long nowMs) {
    if (client.connectionFailed(node)) {
      if (state != State.CLOSED) {
        state = State.CLOSED;
        return Status.FAILED;
      }
      if (nowMs < retryAtMs || client.connectionDelay(node, nowMs) > 0) {
        return Status.PENDING;
      }
    }
    if (state == State.CLOSED || state == State.IDLE) {
      state = State.CONNECTING;
      startedAtMs = nowMs;
    }
    return advance(nowMs);
  }

  void setIdle() {
    if (state == State.OPEN) {
      state = State.IDLE;
    }
  }

  /** Makes the network client forget a failed connection, which has no request in flight. */
  void endBackoff() {
    if (client.connectionFailed(node)) {
      state = State.CLOSED;
      client.close(node.idString());
    }
  }

  /** Requests in flight fail as after any other disconnect. */
  void close() {
    if (state != State.CLOSED) {
      state = State.CLOSED;
      client.disconnect(node.idString());
    }
  }

  private Status advance(long nowMs) {
    boolean isReady = client.ready(node, nowMs);
    if (isReady && state == State.CONNECTING) {
      connected(nowMs);
    }
    if (isReady && state == State.CHECKING) {
      Status checked = check.poll(nowMs);
      if (checked == Status.FAILED) {
        retryAtMs = nowMs + WRONG_SERVER_BACKOFF_MS;
        close();
        return Status.FAILED;
      }
      state = checked == Status.READY ? State.OPEN : state;
    }
    if (state == State.OPEN) {
      setupTimeoutMs = SETUP_TIMEOUT_FIRST_MS;
      return isReady ? Status.READY : Status.PENDING;
    }
    if (nowMs - startedAtMs <= setupTimeoutMs) {
      return Status.PENDING;
    }
    setupTimeoutMs = Math.min(2 * setupTimeoutMs, SETUP_TIMEOUT_MAX_MS);
    close();
    return Status.FAILED;
  }

  private void connected(long nowMs) {
    if (onProbed == null) {
      state = State.OPEN;
      return;
    }
    state = State.PROBING;
    startedAtMs = nowMs;
    client.send(
        client.newClientRequest(
            node.idString(), Server.probe(), nowMs, true, SETUP_TIMEOUT_MAX_MS, this::probed),
        nowMs);
  }

  private void probed(ClientResponse response) {
    Server server = Server.of(response);
    if (server == null || state != State.PROBING) {
      return;
    }
    if (onProbed.test(node, server)) {
      state = State.CHECKING;
      startedAtMs = response.receivedTimeMs();
      check = new ClusterCheck(client, member, node, server);
    } else {
      retryAtMs = response.receivedTimeMs() + WRONG_SERVER_BACKOFF_MS;
      // The state stays, so that the next poll reports a failure and the link looks elsewhere.
      client.disconnect(node.idString());
    }
  }
}
