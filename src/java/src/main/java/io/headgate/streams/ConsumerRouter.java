package io.headgate.streams;

import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;

/**
 * Routes the group requests of a main consumer, and checks the identity while Headgate is silent.
 */
final class ConsumerRouter extends Router {
  /** Kafka's enum lacks this key before release 4.4. */
  private static final int TOPOLOGY_DESCRIPTION_UPDATE_KEY = 93;

  private static final long CHECK_INTERVAL_MS = 3_000;
  private static final Set<Errors> FENCING_ERRORS =
      Set.of(Errors.UNKNOWN_MEMBER_ID, Errors.FENCED_MEMBER_EPOCH);

  /** How soon the router notices a silence, and what the producer has learned during it. */
  private static final long TIMER_MS = 200;

  private final OutageMonitor monitor;
  private boolean isChecking;
  private long checkedAtMs;

  ConsumerRouter(
      KafkaClient client, Member member, List<InetSocketAddress> servers, OutageMonitor monitor) {
    super(client, member, servers);
    this.monitor = monitor;
  }

  @Override
  public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
    if (method.getName().equals("close") && args == null) {
      member.close();
    }
    return super.invoke(proxy, method, args);
  }

  @Override
  void route(ClientRequest request, long nowMs) {
    switch (request.apiKey()) {
      case STREAMS_GROUP_HEARTBEAT:
        sendHeartbeat(Requests.observed(request, this::hideFencingOfLeavingMember), nowMs);
        break;
      case OFFSET_COMMIT:
        OffsetCommitRequestData data = (OffsetCommitRequestData) Requests.inspect(request).data();
        commit(request, data.generationIdOrMemberEpoch());
        break;
      case OFFSET_FETCH:
        fetchOffsets(request);
        break;
      default:
        if (request.apiKey().id == TOPOLOGY_DESCRIPTION_UPDATE_KEY) {
          headgate.add(request);
        } else {
          client.send(request, nowMs);
        }
    }
  }

  @Override
  long runTimers(long nowMs) {
    monitor.poll();
    Identity identity = member.identity();
    // The distance also covers a wall clock that was set back.
    boolean isDue = !isChecking && Math.abs(nowMs - checkedAtMs) >= CHECK_INTERVAL_MS;
    if (isDue && identity != null && member.silenceMs() >= 0) {
      isChecking = true;
      checkedAtMs = nowMs;
      checkIdentity(identity, nowMs, response -> isChecking = false);
    }
    return TIMER_MS;
  }

  private void fetchOffsets(ClientRequest request) {
    // Headgate grants a task only after the last commit of its previous owner is decided.
    if (member.identity() != null) {
      broker.add(request);
      return;
    }
    // The error would end the stream thread. The next heartbeat makes it drop the task and rejoin.
    RequestCompletionHandler callback =
        response -> {
          if (Requests.hasError(response, Set.of(Errors.UNKNOWN_MEMBER_ID))) {
            broker.add(request);
          } else {
            request.callback().onComplete(response);
          }
        };
    headgate.add(Requests.copy(request, request.destination(), request.requestBuilder(), callback));
  }

  /**
   * A consumer that is fenced while it prepares to leave returns from unsubscribe too early. It
   * then cancels the stream thread's next subscription, which ends the thread.
   */
  private void hideFencingOfLeavingMember(ClientResponse response) {
    if (member.isUnsubscribing() && Requests.hasError(response, FENCING_ERRORS)) {
      ((StreamsGroupHeartbeatResponseData) response.responseBody().data())
          .setErrorCode(Errors.COORDINATOR_LOAD_IN_PROGRESS.code());
    }
  }

  private void sendHeartbeat(ClientRequest request, long nowMs) {
    StreamsGroupHeartbeatRequestData data =
        (StreamsGroupHeartbeatRequestData) Requests.inspect(request).data();
    if (data.memberEpoch() > 0 && member.hasGivenUp()) {
      monitor.gaveUp();
      respond(Requests.error(request, Errors.UNKNOWN_MEMBER_ID, nowMs));
      return;
    }
    if (data.unknownTaggedFields().isEmpty()) {
      data.unknownTaggedFields().add(new RawTaggedField(Identity.TAG, new byte[] {1}));
    }
    Consumer<StreamsGroupHeartbeatResponseData> handler = member.sending(data);
    headgate.add(
        Requests.observed(
            request,
            response -> {
              if (response.hasResponse()) {
                handler.accept((StreamsGroupHeartbeatResponseData) response.responseBody().data());
                monitor.answered();
              }
            }));
  }
}
