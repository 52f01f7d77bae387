package io.headgate.streams;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.LeastLoadedNode;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.ApiVersionsResponseData.ApiVersion;
import org.apache.kafka.common.message.HeartbeatResponseData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.FindCoordinatorResponse;
import org.apache.kafka.common.requests.HeartbeatResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.utils.Time;

/**
 * A network and a clock, whose servers answer lookups and the library's own checks. Tests answer
 * every other request.
 */
final class FakeNetwork implements Time {
  static final Node BROKER = new Node(1, "broker", 9092);
  static final String CLUSTER_ID = "cluster";
  private static final Set<ApiKeys> ANSWERED =
      Set.of(ApiKeys.FIND_COORDINATOR, ApiKeys.API_VERSIONS, ApiKeys.METADATA, ApiKeys.HEARTBEAT);

  /** An open or former connection. */
  final class Socket {
    final String address;
    final String host;
    final long openedAtMs = nowMs;
    boolean isOpen = true;

    /** The requests without a response, which a server sends in this order. */
    private final List<Sent> unanswered = new ArrayList<>();

    Socket(String address) {
      this.address = address;
      host = hostAt(address);
    }
  }

  /** A request that has reached a host. */
  final class Sent {
    final Socket socket;
    final String host;
    final ClientRequest request;
    final AbstractRequest body;
    final long sentAtMs = nowMs;

    /** Whether the request's connection has been closed. */
    boolean isLost;

    private AbstractResponse response;
    private long respondAtMs = Long.MAX_VALUE;

    Sent(ClientRequest request, Socket socket) {
      this.request = request;
      this.socket = socket;
      host = socket.host;
      body = request.requestBuilder().build();
    }

    void answer(AbstractResponse response) {
      socket.unanswered.remove(this);
      Requests.response(request, response, nowMs).onComplete();
    }

    void answer(Errors error) {
      answer(errorResponse(error));
    }

    /** The client receives the response in its first poll after the delay. */
    void answerAfter(long delayMs, AbstractResponse response) {
      this.response = response;
      respondAtMs = nowMs + delayMs;
    }

    AbstractResponse errorResponse(Errors error) {
      return body.getErrorResponse(0, error.exception());
    }
  }

  final List<Sent> sent = new ArrayList<>();

  /** These hosts answer nothing, and never finish setting up a connection. */
  final Set<String> frozen = new HashSet<>();

  /** These hosts serve only the connections that are open. */
  final Set<String> refusing = new HashSet<>();

  /** The host that gets the new connections to an address. Any other address is its own host. */
  final Map<String, String> balancers = new HashMap<>();

  /** The address that a host names as the coordinator, instead of the connection's own. */
  final Map<String, String> advertised = new HashMap<>();

  /** The hosts that are Headgate. Any other is a Kafka broker. */
  final Map<String, ApiVersionsResponseData> servers =
      new HashMap<>(Map.of("hg1", gateway(CLUSTER_ID), "hg2", gateway(CLUSTER_ID)));

  /** The hosts whose metadata is that of another cluster than {@link #CLUSTER_ID}. */
  final Map<String, String> clusters = new HashMap<>();

  /** The cluster id that a proxy writes into the metadata of a host. */
  final Map<String, String> rewrittenIds = new HashMap<>();

  /** The hosts in whose metadata a proxy replaces every topic id with zero. */
  final Set<String> hiddenTopicIds = new HashSet<>();

  /** Overrides {@link #topicError} for a host. */
  final Map<String, Errors> topicErrors = new HashMap<>();

  /** Every Metadata request so far. */
  final List<Sent> metadataRequests = new ArrayList<>();

  /** The error of every topic in every cluster. A topic with an error has no id. */
  Errors topicError = Errors.NONE;

  Errors metadataError = Errors.NONE;

  /** The times of the checks of an identity, and the broker's answer to them. */
  final List<Long> checks = new ArrayList<>();

  /** Learns of each connection that the library closes. */
  Consumer<Socket> onClose = _ -> {};

  /** Every connection so far. */
  final List<Socket> sockets = new ArrayList<>();

  Function<Sent, Errors> checkIdentity = _ -> this.checkError;
  Errors checkError = Errors.NONE;
  Errors lookupError = Errors.NONE;
  long nowMs = 1_000_000;
  private int correlationId;

  /** Returns the response of a server with the streams protocol. A negative version omits Fetch. */
  static ApiVersionsResponseData versions(int fetchVersion) {
    ApiVersionsResponseData data = new ApiVersionsResponseData();
    data.apiKeys().add(new ApiVersion().setApiKey(ApiKeys.STREAMS_GROUP_HEARTBEAT.id));
    if (fetchVersion >= 0) {
      data.apiKeys()
          .add(new ApiVersion().setApiKey(ApiKeys.FETCH.id).setMaxVersion((short) fetchVersion));
    }
    return data;
  }

  static ApiVersionsResponseData gateway(String clusterId) {
    byte[] hash = ByteBuffer.allocate(Integer.BYTES).putInt(clusterId.hashCode()).array();
    return withEcho(versions(18), hash);
  }

  static ApiVersionsResponseData gatewayWithoutClusterId() {
    return withEcho(versions(18), new byte[0]);
  }

  static ApiVersionsResponseData standalone() {
    return withEcho(versions(-1), new byte[0]);
  }

  /** Adds the tagged field that identifies Headgate. */
  private static ApiVersionsResponseData withEcho(ApiVersionsResponseData data, byte[] value) {
    data.unknownTaggedFields().add(new RawTaggedField(10_000, value));
    return data;
  }

  static KafkaClient clientOf(InvocationHandler handler) {
    ClassLoader loader = KafkaClient.class.getClassLoader();
    return (KafkaClient)
        Proxy.newProxyInstance(loader, new Class<?>[] {KafkaClient.class}, handler);
  }

  /** Makes a host a gateway for a cluster. */
  void serve(String host, String clusterId) {
    servers.put(host, gateway(clusterId));
    clusters.put(host, clusterId);
  }

  String hostAt(String address) {
    return balancers.getOrDefault(address, address);
  }

  ClientRequest request(AbstractRequest.Builder<?> builder, RequestCompletionHandler callback) {
    return new ClientRequest("1", builder, ++correlationId, "app", nowMs, true, 30_000, callback);
  }

  @Override
  public long milliseconds() {
    return nowMs;
  }

  @Override
  public long nanoseconds() {
    return nowMs * 1_000_000;
  }

  @Override
  public void sleep(long ms) {
    throw new UnsupportedOperationException();
  }

  @Override
  public void waitObject(Object object, Supplier<Boolean> condition, long deadlineMs) {
    throw new UnsupportedOperationException();
  }

  /**
   * One network client. As in Kafka's, a connection counts as failed from its end until the next
   * attempt, and a request that times out closes it.
   */
  final class Client implements InvocationHandler {
    private final Map<String, Socket> connections = new LinkedHashMap<>();
    private final Set<String> failed = new HashSet<>();
    private final List<Sent> lost = new ArrayList<>();

    @Override
    public Object invoke(Object proxy, Method method, Object[] args) {
      switch (method.getName()) {
        case "ready", "isReady" -> {
          return connect((Node) args[0]);
        }
        case "send" -> send((ClientRequest) args[0]);
        case "poll" -> {
          poll();
          return List.of();
        }
        case "disconnect" -> disconnect((String) args[0], onClose);
        case "close" -> failed.remove(args[0]);
        default -> {
          return query(method, args);
        }
      }
      return null;
    }

    private Object query(Method method, Object[] args) {
      return switch (method.getName()) {
        case "leastLoadedNode" -> new LeastLoadedNode(BROKER, true);
        case "connectionFailed" -> failed.contains(((Node) args[0]).idString());
        case "connectionDelay", "pollDelayMs" -> 0L;
        case "newClientRequest" ->
            new ClientRequest(
                (String) args[0],
                (AbstractRequest.Builder<?>) args[1],
                ++correlationId,
                "app",
                nowMs,
                true,
                (int) args[4],
                (RequestCompletionHandler) args[5]);
        default -> method.getReturnType() == boolean.class ? false : null;
      };
    }

    private boolean connect(Node node) {
      String id = node.idString();
      if (connections.containsKey(id)) {
        return true;
      }
      // A router names a broker by its id alone.
      String address = node.host().isEmpty() ? BROKER.host() : node.host();
      failed.remove(id);
      if (refusing.contains(hostAt(address))) {
        failed.add(id);
      } else if (!frozen.contains(hostAt(address))) {
        connections.put(id, new Socket(address));
        sockets.add(connections.get(id));
      }
      return connections.containsKey(id);
    }

    private void send(ClientRequest outgoing) {
      Socket socket =
          connections.computeIfAbsent(outgoing.destination(), _ -> new Socket(BROKER.host()));
      Sent request = new Sent(outgoing, socket);
      socket.unanswered.add(request);
      if (!ANSWERED.contains(request.body.apiKey())) {
        sent.add(request);
      }
    }

    private void disconnect(String nodeId, Consumer<Socket> observer) {
      Socket socket = connections.remove(nodeId);
      failed.add(nodeId);
      if (socket != null) {
        observer.accept(socket);
        socket.isOpen = false;
        socket.unanswered.forEach(request -> request.isLost = true);
        lost.addAll(socket.unanswered);
      }
    }

    private void poll() {
      for (String nodeId : List.copyOf(connections.keySet())) {
        Socket socket = connections.get(nodeId);
        if (socket != null && (!socket.isOpen || hasTimedOut(socket))) {
          disconnect(nodeId, _ -> {});
        } else if (socket != null && !frozen.contains(socket.host)) {
          List.copyOf(socket.unanswered).forEach(this::answerIfDue);
        }
      }
      while (!lost.isEmpty()) {
        Requests.disconnect(lost.remove(0).request, nowMs).onComplete();
      }
    }

    private boolean hasTimedOut(Socket socket) {
      Sent oldest = socket.unanswered.isEmpty() ? null : socket.unanswered.getFirst();
      return oldest != null && nowMs - oldest.sentAtMs > oldest.request.requestTimeoutMs();
    }

    private void answerIfDue(Sent sent) {
      if (sent.isLost) {
        return;
      }
      if (ANSWERED.contains(sent.body.apiKey())) {
        sent.answer(responseTo(sent));
      } else if (nowMs >= sent.respondAtMs && sent.socket.unanswered.getFirst() == sent) {
        sent.answer(sent.response);
      }
    }
  }

  private MetadataResponseData metadata(Sent sent) {
    MetadataResponseData data = new MetadataResponseData().setErrorCode(metadataError.code());
    if (metadataError != Errors.NONE) {
      return data;
    }
    String clusterId = clusters.getOrDefault(sent.host, CLUSTER_ID);
    Errors error = topicErrors.getOrDefault(sent.host, topicError);
    boolean hasIds = error == Errors.NONE && !hiddenTopicIds.contains(sent.host);
    for (String name : ((MetadataRequest) sent.body).topics()) {
      Uuid id = new Uuid(clusterId.hashCode(), name.hashCode());
      data.topics()
          .add(
              new MetadataResponseTopic()
                  .setName(name)
                  .setErrorCode(error.code())
                  .setTopicId(hasIds ? id : Uuid.ZERO_UUID));
    }
    return data.setClusterId(rewrittenIds.getOrDefault(sent.host, clusterId));
  }

  private AbstractResponse responseTo(Sent sent) {
    switch (sent.body.apiKey()) {
      case FIND_COORDINATOR:
        Node coordinator =
            new Node(1, advertised.getOrDefault(sent.host, sent.socket.address), 9093);
        return FindCoordinatorResponse.prepareResponse(lookupError, "app", coordinator);
      case API_VERSIONS:
        ApiVersionsResponseData data = servers.getOrDefault(sent.host, versions(18));
        boolean asksForEcho = Tags.find(sent.body.data().unknownTaggedFields(), 10_000) != null;
        return new ApiVersionsResponse(
            asksForEcho ? data : new ApiVersionsResponseData().setApiKeys(data.apiKeys()));
      case METADATA:
        metadataRequests.add(sent);
        return new MetadataResponse(metadata(sent), (short) 13);
      default:
        checks.add(nowMs);
        short code = checkIdentity.apply(sent).code();
        return new HeartbeatResponse(new HeartbeatResponseData().setErrorCode(code));
    }
  }
}
