package io.headgate.streams;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorResponse;

/**
 * Stands between a consumer or a producer and its network client, and runs on the network thread.
 *
 * <p>The client is told that its group coordinator is a node that is always ready. The router sends
 * each request for that node either to Headgate or to the broker's coordinator, so a failure of one
 * never delays the requests for the other.
 *
 * <p>{@link LinkageCheck} must name each method that a router intercepts.
 */
abstract class Router implements InvocationHandler {
  /** How often a request that waits in the router is looked at. */
  static final long RETRY_MS = 25;

  private static final Node GROUP_COORDINATOR = new Node(1_000_000_007, "direct-mode.invalid", 1);
  private static final int OWN_REQUEST_TIMEOUT_MS = 10_000;
  private static final Set<ApiKeys> OFFSET_APIS =
      Set.of(ApiKeys.OFFSET_COMMIT, ApiKeys.TXN_OFFSET_COMMIT, ApiKeys.OFFSET_FETCH);

  final KafkaClient client;
  final Member member;
  final CoordinatorLink headgate;
  final CoordinatorLink broker;

  /** A client expects no callback before its next poll. */
  private final Deque<ClientResponse> responses = new ArrayDeque<>();

  private int memberChanges;

  Router(KafkaClient client, Member member, List<InetSocketAddress> servers) {
    this.client = client;
    this.member = member;
    headgate = CoordinatorLink.toHeadgate(client, member, responses::add, this::accepts, servers);
    broker = CoordinatorLink.toBroker(client, member, responses::add);
  }

  /** Sends any request other than the lookup of the group coordinator. */
  abstract void route(ClientRequest request, long nowMs);

  /** Does the work that is due, and returns the time until more may be. */
  abstract long runTimers(long nowMs);

  /** Learns what has answered at an address of Headgate. */
  void probed(Node node, Server server) {}

  @Override
  public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
    return switch (KafkaInternals.signatureOf(method)) {
      case "send(ClientRequest,long)" -> {
        send((ClientRequest) args[0], (Long) args[1]);
        yield null;
      }
      case "poll(long,long)" -> poll((Long) args[0], (Long) args[1]);
      case "ready(Node,long)", "isReady(Node,long)" ->
          isGroupCoordinator((Node) args[0])
              || (Boolean) KafkaInternals.forward(client, method, args);
      case "hasInFlightRequests()" ->
          waitingCount() > 0 || (Boolean) KafkaInternals.forward(client, method, args);
      default -> KafkaInternals.forward(client, method, args);
    };
  }

  /**
   * Whether the client must not learn of a disconnect. It would refresh its metadata, and stop
   * after a failed TLS or SASL handshake. Once the member has joined, such a failure is only an
   * outage.
   */
  boolean hidesDisconnect(String nodeId, boolean isAuthenticationFailure) {
    return CoordinatorLink.isHeadgate(nodeId) && (!isAuthenticationFailure || member.hasJoined());
  }

  /** Whether this is the node that the router has named. The client gives it another id. */
  static boolean isGroupCoordinator(Node node) {
    return node.host().equals(GROUP_COORDINATOR.host());
  }

  int waitingCount() {
    return responses.size() + headgate.waitingCount() + broker.waitingCount();
  }

  void respond(ClientResponse response) {
    responses.add(response);
  }

  /**
   * Sends a commit to the broker if the member's identity may carry it, and otherwise to Headgate.
   * Only the client repeats a commit, because only it knows whether the commit is still wanted.
   *
   * @return whether it goes to the broker
   */
  boolean commit(ClientRequest request, int commitEpoch, long nowMs) {
    Identity identity = member.identityForCommit(commitEpoch);
    if (identity == null) {
      askHeadgate(request, nowMs);
      return false;
    }
    RequestCompletionHandler callback =
        response -> {
          if (Identity.isRejected(response)) {
            // Only Headgate knows whether it has fenced this member or another one.
            member.identityRejected(identity);
            respond(Requests.retryLater(request, response.receivedTimeMs()));
          } else {
            request.callback().onComplete(response);
          }
        };
    AbstractRequest.Builder<?> substituted = identity.substituteIn(request.requestBuilder());
    broker.add(Requests.copy(request, request.destination(), substituted, callback));
    return true;
  }

  /**
   * Sends a commit, an offset fetch or a check to Headgate. A request that has been sent cannot be
   * withdrawn, so none is sent while Headgate may be failing or the next identity may be close.
   */
  void askHeadgate(ClientRequest request, long nowMs) {
    if (member.state().awaitsHeartbeat()) {
      respond(Requests.retryLater(request, nowMs));
    } else {
      headgate.add(request);
    }
  }

  /** Asks the broker whether the identity is still valid. The member forgets it if it is not. */
  void checkIdentity(Identity identity, long nowMs, RequestCompletionHandler callback) {
    RequestCompletionHandler handler =
        response -> {
          if (Identity.isRejected(response)) {
            member.identityRejected(identity);
          }
          callback.onComplete(response);
        };
    broker.add(newRequest(identity.heartbeat(member.groupId()), nowMs, handler));
  }

  ClientRequest newRequest(
      AbstractRequest.Builder<?> builder, long nowMs, RequestCompletionHandler callback) {
    return client.newClientRequest(
        GROUP_COORDINATOR.idString(), builder, nowMs, true, OWN_REQUEST_TIMEOUT_MS, callback);
  }

  private boolean accepts(Node node, Server server) {
    probed(node, server);
    return member.cluster.acceptsKindOf(server);
  }

  private void send(ClientRequest request, long nowMs) {
    if (request.apiKey() == ApiKeys.FIND_COORDINATOR) {
      FindCoordinatorRequestData lookup =
          ((FindCoordinatorRequest.Builder) request.requestBuilder()).data();
      if (lookup.keyType() == FindCoordinatorRequest.CoordinatorType.GROUP.id()) {
        FindCoordinatorResponse found =
            FindCoordinatorResponse.prepareResponse(
                Errors.NONE, member.groupId(), GROUP_COORDINATOR);
        respond(Requests.response(request, found, nowMs));
        return;
      }
    }
    withdrawOutdated(nowMs);
    route(request, nowMs);
  }

  /**
   * A request that still waits for Headgate may have a better route after the member has changed.
   */
  private void withdrawOutdated(long nowMs) {
    int changes = member.changes();
    if (changes != memberChanges) {
      memberChanges = changes;
      headgate.withdraw(
          request -> OFFSET_APIS.contains(request.apiKey()),
          request -> Requests.retryLater(request, nowMs));
    }
  }

  private List<ClientResponse> poll(long timeoutMs, long nowMs) {
    withdrawOutdated(nowMs);
    long waitMs = Math.min(timeoutMs, runTimers(nowMs));
    headgate.poll(nowMs);
    broker.poll(nowMs);
    if (waitingCount() > 0) {
      waitMs = Math.min(waitMs, responses.isEmpty() ? RETRY_MS : 0);
    }
    List<ClientResponse> received = client.poll(waitMs, nowMs);
    for (int count = responses.size(); count > 0; count--) {
      responses.remove().onComplete();
    }
    return received;
  }
}
