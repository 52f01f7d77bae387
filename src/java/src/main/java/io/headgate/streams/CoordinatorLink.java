package io.headgate.streams;

import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.FindCoordinatorResponseData.Coordinator;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorResponse;

/**
 * Finds one of a group's two coordinators, Headgate or the broker, and sends requests to it in
 * order. A request that waits for longer than its timeout fails as a disconnect.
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
  private static final Set<Errors> COORDINATOR_ERRORS =
      Set.of(Errors.NOT_COORDINATOR, Errors.COORDINATOR_NOT_AVAILABLE, Errors.REQUEST_TIMED_OUT);

  private final KafkaClient client;
  private final Member member;
  private final int nodeId;

  /** The addresses of Headgate. Empty for the broker's coordinator, which any broker can name. */
  private final List<Connection> bootstrap = new ArrayList<>();

  private final Consumer<ClientResponse> respond;
  private final Deque<ClientRequest> waiting = new ArrayDeque<>();

  /** The ids of the nodes that have a lookup in flight. */
  private final Set<String> asked = new HashSet<>();

  private Connection coordinator;
  private boolean needsLookup = true;
  private long lookupAtMs;

  private CoordinatorLink(
      KafkaClient client, Member member, int nodeId, Consumer<ClientResponse> respond) {
    this.client = client;
    this.member = member;
    this.nodeId = nodeId;
    this.respond = respond;
  }

  /**
   * @param respond delivers a response that the link creates itself
   */
  static CoordinatorLink toBroker(
      KafkaClient client, Member member, Consumer<ClientResponse> respond) {
    return new CoordinatorLink(client, member, BROKER_NODE_ID, respond);
  }

  static CoordinatorLink toHeadgate(
      KafkaClient client,
      Member member,
      Consumer<ClientResponse> respond,
      List<InetSocketAddress> servers) {
    CoordinatorLink link = new CoordinatorLink(client, member, HEADGATE_NODE_ID, respond);
    for (InetSocketAddress server : servers) {
      int id = HEADGATE_NODE_ID - 1 - link.bootstrap.size();
      Node node = new Node(id, server.getHostString(), server.getPort());
      link.bootstrap.add(new Connection(client, node));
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

  /** Closes the connection to the coordinator. The next request starts with a lookup. */
  void reset() {
    needsLookup = true;
    if (coordinator != null) {
      coordinator.close();
    }
  }

  /** Fails every request as a disconnect, so that the client sends it to the router again. */
  void abort(long nowMs) {
    reset();
    waiting.forEach(request -> respond.accept(Requests.disconnect(request, nowMs)));
    waiting.clear();
  }

  /** Lets the next attempt start at once, however often the previous ones have failed. */
  void endBackoff() {
    bootstrap.forEach(Connection::endBackoff);
    if (coordinator != null) {
      coordinator.endBackoff();
    }
  }

  void poll(long nowMs) {
    failWaiting(nowMs);
    while (!waiting.isEmpty() && !needsLookup) {
      Connection.State state = coordinator.poll(nowMs);
      if (state == Connection.State.PENDING) {
        return;
      }
      if (state == Connection.State.READY) {
        send(waiting.remove(), nowMs);
      } else {
        needsLookup = true;
      }
    }
    if (!waiting.isEmpty() && nowMs >= lookupAtMs) {
      for (Node node : readyNodes(nowMs)) {
        lookUp(node, nowMs);
      }
    }
  }

  private void failWaiting(long nowMs) {
    waiting.removeIf(
        request -> {
          boolean hasExpired = Requests.hasExpired(request, nowMs);
          if (hasExpired) {
            respond.accept(Requests.disconnect(request, nowMs));
          }
          return hasExpired;
        });
  }

  private void send(ClientRequest request, long nowMs) {
    client.send(
        Requests.copy(
            request,
            coordinator.node().idString(),
            request.requestBuilder(),
            response -> {
              needsLookup |=
                  response.wasDisconnected() || Requests.hasError(response, COORDINATOR_ERRORS);
              request.callback().onComplete(response);
            }),
        nowMs);
  }

  /** Every address of Headgate is asked at once, so that a frozen instance delays nothing. */
  private List<Node> readyNodes(long nowMs) {
    if (bootstrap.isEmpty()) {
      Node broker = client.leastLoadedNode(nowMs).node();
      return broker != null && client.ready(broker, nowMs) ? List.of(broker) : List.of();
    }
    return bootstrap.stream()
        .filter(connection -> connection.poll(nowMs) == Connection.State.READY)
        .map(Connection::node)
        .collect(Collectors.toList());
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
              if (needsLookup) {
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
    Coordinator found = ((FindCoordinatorResponse) response.responseBody()).coordinators().get(0);
    Errors error = Errors.forCode(found.errorCode());
    if (error == Errors.NONE) {
      connect(new Node(nodeId, found.host(), found.port()));
    } else if (!(error.exception() instanceof RetriableException)) {
      waiting.forEach(request -> respond.accept(Requests.error(request, error, nowMs)));
      waiting.clear();
    }
  }

  private void connect(Node node) {
    if (coordinator == null || !coordinator.node().equals(node)) {
      reset();
      coordinator = new Connection(client, node);
    }
    needsLookup = false;
    bootstrap.forEach(Connection::close);
  }
}
