package io.headgate.streams;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.LeastLoadedNode;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.ApiVersionsResponseData.ApiVersion;
import org.apache.kafka.common.message.HeartbeatResponseData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.FindCoordinatorResponse;
import org.apache.kafka.common.requests.HeartbeatResponse;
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

  /** A request that has reached a host. Each host names itself as the coordinator. */
  final class Sent {
    final String host;
    final ClientRequest request;
    final AbstractRequest body;

    /** Whether the library has closed the request's connection. */
    boolean isLost;

    private boolean isAnswered;

    Sent(ClientRequest request, String host) {
      this.request = request;
      this.host = host;
      body = request.requestBuilder().build();
    }

    void answer(AbstractResponse response) {
      isAnswered = true;
      Requests.response(request, response, nowMs).onComplete();
    }

    void answer(Errors error) {
      answer(body.getErrorResponse(0, error.exception()));
    }
  }

  final List<Sent> sent = new ArrayList<>();

  /** These hosts answer nothing, and never finish setting up a connection. */
  final Set<String> frozen = new HashSet<>();

  /** These hosts serve only the connections that are open. */
  final Set<String> refusing = new HashSet<>();

  /** The hosts that are Headgate. Any other is a Kafka broker. */
  final Map<String, ApiVersionsResponseData> servers =
      new HashMap<>(Map.of("hg1", gateway(CLUSTER_ID), "hg2", gateway(CLUSTER_ID)));

  /** The times of the checks of an identity, and the broker's answer to them. */
  final List<Long> checks = new ArrayList<>();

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

  /** A later gateway could offer any version of Fetch, so only its tagged field identifies it. */
  static ApiVersionsResponseData gateway(String clusterId) {
    ApiVersionsResponseData data = versions(18);
    byte[] hash = ByteBuffer.allocate(Integer.BYTES).putInt(clusterId.hashCode()).array();
    data.unknownTaggedFields().add(new RawTaggedField(10_000, hash));
    return data;
  }

  static KafkaClient clientOf(InvocationHandler handler) {
    ClassLoader loader = KafkaClient.class.getClassLoader();
    return (KafkaClient)
        Proxy.newProxyInstance(loader, new Class<?>[] {KafkaClient.class}, handler);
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

  /** One network client, with its connections. */
  final class Client implements InvocationHandler {
    private final Map<String, String> hosts = new HashMap<>();
    private final List<Sent> unanswered = new ArrayList<>();

    @Override
    public Object invoke(Object proxy, Method method, Object[] args) {
      switch (method.getName()) {
        case "ready":
        case "isReady":
          return connect((Node) args[0]);
        case "send":
          ClientRequest outgoing = (ClientRequest) args[0];
          Sent request =
              new Sent(outgoing, hosts.getOrDefault(outgoing.destination(), BROKER.host()));
          unanswered.add(request);
          if (!ANSWERED.contains(request.body.apiKey())) {
            sent.add(request);
          }
          return null;
        case "poll":
          List.copyOf(unanswered).forEach(this::answerIfDue);
          return List.of();
        case "disconnect":
          disconnect((String) args[0]);
          return null;
        default:
          return query(method, args);
      }
    }

    private Object query(Method method, Object[] args) {
      switch (method.getName()) {
        case "leastLoadedNode":
          return new LeastLoadedNode(BROKER, true);
        case "newClientRequest":
          AbstractRequest.Builder<?> builder = (AbstractRequest.Builder<?>) args[1];
          RequestCompletionHandler callback = (RequestCompletionHandler) args[5];
          return Requests.copy(request(builder, callback), (String) args[0], builder, callback);
        default:
          return method.getReturnType() == boolean.class ? false : null;
      }
    }

    private boolean connect(Node node) {
      if (!frozen.contains(node.host()) && !refusing.contains(node.host())) {
        hosts.putIfAbsent(node.idString(), node.host());
      }
      return hosts.containsKey(node.idString());
    }

    private void disconnect(String nodeId) {
      hosts.remove(nodeId);
      unanswered.forEach(sent -> sent.isLost |= sent.request.destination().equals(nodeId));
    }

    private void answerIfDue(Sent sent) {
      if (sent.isAnswered) {
        unanswered.remove(sent);
      } else if (sent.isLost) {
        unanswered.remove(sent);
        Requests.disconnect(sent.request, nowMs).onComplete();
      } else if (ANSWERED.contains(sent.body.apiKey()) && !frozen.contains(sent.host)) {
        sent.answer(responseTo(sent));
      }
    }
  }

  private AbstractResponse responseTo(Sent sent) {
    switch (sent.body.apiKey()) {
      case FIND_COORDINATOR:
        Node coordinator = new Node(1, sent.host, 9093);
        return FindCoordinatorResponse.prepareResponse(lookupError, "app", coordinator);
      case API_VERSIONS:
        ApiVersionsResponseData data = servers.getOrDefault(sent.host, versions(18));
        boolean asksForEcho = Tags.find(sent.body.data().unknownTaggedFields(), 10_000) != null;
        return new ApiVersionsResponse(
            asksForEcho ? data : new ApiVersionsResponseData().setApiKeys(data.apiKeys()));
      case METADATA:
        return new MetadataResponse(
            new MetadataResponseData().setClusterId(CLUSTER_ID), (short) 12);
      default:
        checks.add(nowMs);
        return new HeartbeatResponse(new HeartbeatResponseData().setErrorCode(checkError.code()));
    }
  }
}
