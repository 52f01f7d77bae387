package io.headgate.streams;

import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.FindCoordinatorResponseData.Coordinator;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorResponse;

/**
 * Finds one of a group's two coordinators, Headgate or the broker, and sends requests to it in
 * order. A request that waits for longer than its timeout fails as a disconnect.
 *
 * <p>In two cases the link looks for Headgate on new connections, and closes the old one once that
 * works:
 *
 * <ul>
 *   <li>A heartbeat is unanswered for 6 s. The time doubles until a heartbeat is accepted within 6
 *       s.
 *   <li>The connection has given only retriable errors, or has been closed again and again, for 15
 *       to 20 s, which is longer than a failover takes. The link prefers an answer that names
 *       another instance.
 * </ul>
 */
final class CoordinatorLink {
  /**
   * Node ids from here down are far from those of the client's own bootstrap servers. They are
   * negative, so they differ from every broker's and are exempt from the check in ApiVersions.
   */
  private static final int BROKER_NODE_ID = -1_000_000;

  private static final int HEADGATE_NODE_ID = BROKER_NODE_ID - 1;
  private static final int LOOKUP_TIMEOUT_MS = 10_000;
  private static final long LOOKUP_BACKOFF_MS = 100;
  private static final long HEARTBEAT_BACKOFF_FIRST_MS = 25;
  private static final long HEARTBEAT_BACKOFF_MAX_MS = 1_000;

  /** A healthy Headgate can hold a heartbeat for five seconds. */
  private static final long HEARTBEAT_TIMEOUT_FIRST_MS = 6_000;

  /**
   * A failover, a shard load and a held grant cause retriable errors too, so this time is longer
   * than they last. With its jitter and the preference below, it fits twice into a default session.
   */
  private static final long ERRORS_MIN_MS = 15_000;

  private static final long ERRORS_JITTER_MS = 3_500;

  /**
   * An instance that cannot serve still answers lookups, so others get this time to answer first.
   */
  private static final long PREFERENCE_MS = 1_500;

  private static final long SEARCH_MS = 3 * PREFERENCE_MS;
  private static final long NEVER = Long.MAX_VALUE;

  private static final Set<Errors> COORDINATOR_ERRORS =
      Set.of(Errors.NOT_COORDINATOR, Errors.COORDINATOR_NOT_AVAILABLE, Errors.REQUEST_TIMED_OUT);

  private final KafkaClient client;
  private final Member member;
  private final int nodeId;

  /** The addresses of Headgate. Empty for the broker's coordinator, which any broker can name. */
  private final List<Connection> bootstrap = new ArrayList<>();

  private final Consumer<ClientResponse> respond;
  private final BiPredicate<Node, Server> onProbed;
  private final Deque<ClientRequest> waiting = new ArrayDeque<>();

  /** The ids of the nodes that have a lookup in flight. */
  private final Set<String> asked = new HashSet<>();

  private Connection coordinator;
  private boolean needsLookup = true;
  private long lookupAtMs;

  /** The client repeats a failed join without any backoff, so the link adds one. */
  private long heartbeatBackoffMs = HEARTBEAT_BACKOFF_FIRST_MS;

  private long pausedUntilMs;
  private long heartbeatTimeoutMs = HEARTBEAT_TIMEOUT_FIRST_MS;

  /** When the heartbeat in flight suggests that the connection leads to a failed instance. */
  private long suspectAtMs = NEVER;

  /** When the instance has given only retriable errors for so long that another one is sought. */
  private long searchAtMs = NEVER;

  private CoordinatorLink(
      KafkaClient client,
      Member member,
      int nodeId,
      Consumer<ClientResponse> respond,
      BiPredicate<Node, Server> onProbed) {
    this.client = client;
    this.member = member;
    this.nodeId = nodeId;
    this.respond = respond;
    this.onProbed = onProbed;
  }

  /**
   * @param respond delivers a response that the link creates itself
   */
  static CoordinatorLink toBroker(
      KafkaClient client, Member member, Consumer<ClientResponse> respond) {
    return new CoordinatorLink(client, member, BROKER_NODE_ID, respond, null);
  }

  /**
   * @param onProbed decides whether the server on a new connection may be used
   */
  static CoordinatorLink toHeadgate(
      KafkaClient client,
      Member member,
      Consumer<ClientResponse> respond,
      BiPredicate<Node, Server> onProbed,
      List<InetSocketAddress> servers) {
    CoordinatorLink link = new CoordinatorLink(client, member, HEADGATE_NODE_ID, respond, onProbed);
    for (InetSocketAddress server : servers) {
      int id = HEADGATE_NODE_ID - 1 - link.bootstrap.size();
      Node node = new Node(id, server.getHostString(), server.getPort());
      link.bootstrap.add(new Connection(client, member, node, onProbed));
    }
    return link;
  }

  static boolean isHeadgate(String nodeId) {
    return nodeId.startsWith("-") && Integer.parseInt(nodeId) <= HEADGATE_NODE_ID;
  }

  void add(ClientRequest request) {
    waiting.add(request);
  }

  int waitingCount() {
    return waiting.size();
  }

  /** Answers the matching requests that have not been sent yet. */
  void withdraw(Predicate<ClientRequest> matches, Function<ClientRequest, ClientResponse> answer) {
    waiting.removeIf(request -> {
      boolean isMatch = matches.test(request);
      if (isMatch) {
        respond.accept(answer.apply(request));
      }
      return isMatch;
    });
  }

  /** Fails every request as a disconnect, so that the client sends it to the router again. */
  void abort(long nowMs) {
    reset();
    withdraw(_ -> true, request -> Requests.disconnect(request, nowMs));
  }

  /** Keeps the connection, but tests it before the next request. */
  void setIdle() {
    searchAtMs = NEVER;
    if (coordinator != null) {
      coordinator.setIdle();
    }
  }

  /** Lets the next attempt start at once, however often the previous ones have failed. */
  void endBackoff() {
    bootstrap.forEach(Connection::endBackoff);
    if (coordinator != null) {
      coordinator.endBackoff();
    }
  }

  void poll(long nowMs) {
    withdraw(
        request -> Requests.hasExpired(request, nowMs),
        request -> Requests.disconnect(request, nowMs));
    if (nowMs - SEARCH_MS >= searchAtMs) {
      searchAtMs = nextSearchMs(searchAtMs);
      bootstrap.forEach(Connection::close);
    }
    // The distance also covers a wall clock that was set back.
    boolean isPaused = nowMs < pausedUntilMs && pausedUntilMs - nowMs <= HEARTBEAT_BACKOFF_MAX_MS;
    if (!isPaused) {
      sendWaiting(nowMs);
    }
    boolean isBlocked = !isPaused && needsLookup && !waiting.isEmpty();
    if ((isBlocked || seeksReplacement(nowMs)) && nowMs >= lookupAtMs) {
      for (Node node : readyNodes(nowMs)) {
        lookUp(node, nowMs);
      }
    }
  }

  private boolean seeksReplacement(long nowMs) {
    return nowMs >= Math.min(suspectAtMs, searchAtMs);
  }

  /** The jitter keeps the threads that one failure affects from reconnecting at once. */
  private long nextSearchMs(long fromMs) {
    SplittableRandom random = new SplittableRandom(fromMs ^ member.threadName().hashCode());
    return fromMs + ERRORS_MIN_MS + random.nextLong(ERRORS_JITTER_MS);
  }

  /** Closes the connection to the coordinator. The next request starts with a lookup. */
  private void reset() {
    needsLookup = true;
    searchAtMs = NEVER;
    if (coordinator != null) {
      coordinator.close();
    }
  }

  private void sendWaiting(long nowMs) {
    while (!waiting.isEmpty() && !needsLookup) {
      Connection.Status status = coordinator.poll(nowMs);
      if (status == Connection.Status.PENDING) {
        return;
      }
      if (status == Connection.Status.READY) {
        send(waiting.remove(), nowMs);
      } else {
        needsLookup = true;
      }
    }
  }

  private void send(ClientRequest original, long nowMs) {
    boolean isHeartbeat = original.apiKey() == ApiKeys.STREAMS_GROUP_HEARTBEAT;
    if (isHeartbeat) {
      suspectAtMs = nowMs + heartbeatTimeoutMs;
    }
    Connection used = coordinator;
    ClientRequest request = member.cluster.adapt(original);
    client.send(
        Requests.copy(
            request,
            used.node().idString(),
            request.requestBuilder(),
            response -> {
              // The end of a connection that the link has replaced says nothing about the next one.
              if (used == coordinator) {
                requestEnded(response);
              }
              if (isHeartbeat) {
                heartbeatEnded(response, nowMs);
              }
              request.callback().onComplete(response);
            }),
        nowMs);
  }

  private void requestEnded(ClientResponse response) {
    needsLookup |= response.wasDisconnected() || Requests.hasError(response, COORDINATOR_ERRORS);
    // An instance that closes its connections can answer every lookup first, so a close counts too.
    if (!Requests.isRetriable(response)) {
      searchAtMs = NEVER;
    } else if (searchAtMs == NEVER && !bootstrap.isEmpty()) {
      searchAtMs = nextSearchMs(response.receivedTimeMs());
    }
  }

  /**
   * Headgate asks for the first heartbeat on a new connection to be repeated. Only a prompt
   * acceptance resets the timeout, or a slow Headgate would never get to answer the repetition.
   */
  private void heartbeatEnded(ClientResponse response, long sentAtMs) {
    suspectAtMs = NEVER;
    if (!response.hasResponse()) {
      return;
    }
    if (!seeksReplacement(response.receivedTimeMs())) {
      bootstrap.forEach(Connection::close);
    }
    if (Requests.isSuccess(response)) {
      heartbeatBackoffMs = HEARTBEAT_BACKOFF_FIRST_MS;
      if (response.receivedTimeMs() - sentAtMs < HEARTBEAT_TIMEOUT_FIRST_MS) {
        heartbeatTimeoutMs = HEARTBEAT_TIMEOUT_FIRST_MS;
      }
    } else {
      pausedUntilMs = response.receivedTimeMs() + heartbeatBackoffMs;
      heartbeatBackoffMs = Math.min(2 * heartbeatBackoffMs, HEARTBEAT_BACKOFF_MAX_MS);
    }
  }

  /** Every address of Headgate is asked at once, so that a frozen instance delays nothing. */
  private List<Node> readyNodes(long nowMs) {
    if (bootstrap.isEmpty()) {
      Node broker = Connection.readyBroker(client, nowMs);
      return broker == null ? List.of() : List.of(broker);
    }
    return bootstrap.stream()
        .filter(connection -> connection.poll(nowMs) == Connection.Status.READY)
        .map(Connection::node)
        .toList();
  }

  private void lookUp(Node node, long nowMs) {
    if (!asked.add(node.idString())) {
      return;
    }
    FindCoordinatorRequestData data =
        new FindCoordinatorRequestData()
            .setKeyType(FindCoordinatorRequest.CoordinatorType.GROUP.id())
            .setKey(member.groupId());
    client.send(
        client.newClientRequest(
            node.idString(),
            new FindCoordinatorRequest.Builder(data),
            nowMs,
            true,
            LOOKUP_TIMEOUT_MS,
            response -> {
              asked.remove(node.idString());
              if (needsLookup || seeksReplacement(response.receivedTimeMs())) {
                handleLookup(response);
              }
            }),
        nowMs);
  }

  private void handleLookup(ClientResponse response) {
    long nowMs = response.receivedTimeMs();
    lookupAtMs = nowMs + LOOKUP_BACKOFF_MS;
    if (!response.hasResponse()) {
      return;
    }
    Coordinator found =
        ((FindCoordinatorResponse) response.responseBody()).coordinators().getFirst();
    Errors error = Errors.forCode(found.errorCode());
    if (error == Errors.NONE) {
      connect(new Node(nodeId, found.host(), found.port()), nowMs);
    } else if (!(error.exception() instanceof RetriableException)) {
      withdraw(_ -> true, request -> Requests.error(request, error, nowMs));
    }
  }

  /**
   * A suspect connection is closed only now that a new one has worked. While Headgate refuses new
   * connections, it could not be replaced.
   */
  private void connect(Node node, long nowMs) {
    boolean isSame = coordinator != null && coordinator.node().equals(node);
    // Only the current instance is avoided. If several cannot serve the group, a member may
    // therefore alternate between them until it is removed.
    if (isSame && nowMs >= searchAtMs && nowMs - searchAtMs < PREFERENCE_MS) {
      return;
    }
    boolean replaces = !isSame || seeksReplacement(nowMs);
    if (nowMs >= suspectAtMs) {
      heartbeatTimeoutMs *= 2;
      suspectAtMs = NEVER;
    }
    if (replaces) {
      reset();
      coordinator = new Connection(client, member, node, onProbed);
    }
    needsLookup = false;
    bootstrap.forEach(Connection::close);
  }
}
