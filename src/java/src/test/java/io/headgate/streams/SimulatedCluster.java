package io.headgate.streams;

import io.headgate.streams.FakeNetwork.Sent;
import io.headgate.streams.FakeNetwork.Socket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.kafka.common.message.EndTxnResponseData;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitResponseData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.EndTxnResponse;
import org.apache.kafka.common.requests.OffsetCommitResponse;
import org.apache.kafka.common.requests.OffsetFetchResponse;
import org.apache.kafka.common.requests.ProduceResponse;

/** Two Headgate instances and a broker, which coordinate a group of one member. */
final class SimulatedCluster {
  /** What an instance does. The group itself always has an owner, so its sessions always expire. */
  enum Mode {
    SERVING,
    /** It serves, but each response takes {@link #SLOW_MS}. */
    SLOW,
    /** It serves only the connections that are open. */
    REFUSING,
    /** It answers lookups, and asks for every other request to be repeated. */
    RETRYING,
    /** It answers lookups, and closes the connection of any other request after a delay. */
    CLOSING,
    FROZEN,
    /** It refuses new connections, and has closed the others. */
    DOWN,
    STANDALONE,
    OTHER_CLUSTER;

    /** Whether an instance enters and leaves this mode only through a restart. */
    boolean needsRestart() {
      return this == DOWN || this == STANDALONE || this == OTHER_CLUSTER;
    }
  }

  static final List<String> HOSTS = List.of("a", "b");
  static final int SESSION_MS = 45_000;
  static final int SLOW_MS = 10_000;
  private static final int CLOSE_MS = 3_000;

  /** Learns of each request that reaches a server, other than the library's lookups and checks. */
  Consumer<Sent> onRequest = _ -> {};

  Runnable onExpiry = () -> {};
  boolean lendsIdentity = true;

  private final FakeNetwork network;
  private final Map<String, Mode> modes = new HashMap<>();
  private final List<Sent> unread = new ArrayList<>();
  private int groupEpoch;
  private boolean hasMember;
  private long heardAtMs;
  private Socket memberSocket;
  private int placeholder;

  SimulatedCluster(FakeNetwork network) {
    this.network = network;
    network.checkIdentity =
        check -> validate(((HeartbeatRequestData) check.body.data()).memberId());
    HOSTS.forEach(host -> setMode(host, Mode.SERVING));
  }

  Mode mode(String host) {
    return modes.get(host);
  }

  void setMode(String host, Mode mode) {
    Mode former = modes.put(host, mode);
    if (former != null && former != mode && (former.needsRestart() || mode.needsRestart())) {
      network.sockets.forEach(socket -> socket.isOpen &= !socket.host.equals(host));
    }
    network.frozen.remove(host);
    network.refusing.remove(host);
    if (mode == Mode.FROZEN) {
      network.frozen.add(host);
    } else if (mode == Mode.REFUSING || mode == Mode.DOWN) {
      network.refusing.add(host);
    }
    network.serve(host, mode == Mode.OTHER_CLUSTER ? "other" : FakeNetwork.CLUSTER_ID);
    if (mode == Mode.STANDALONE) {
      network.servers.put(host, FakeNetwork.standalone());
    }
  }

  /** The broker rejects the identity that has been lent so far. */
  void replaceIdentity() {
    placeholder++;
  }

  /** A frozen instance reads its requests late, and drops those whose connection has closed. */
  void poll() {
    network.sent.forEach(onRequest);
    unread.addAll(network.sent);
    network.sent.clear();
    unread.removeIf(request -> {
      if (mode(request.host) == Mode.CLOSING) {
        request.socket.isOpen &= network.nowMs - request.sentAtMs < CLOSE_MS;
        return !request.socket.isOpen;
      }
      boolean isRead = mode(request.host) != Mode.FROZEN;
      if (isRead && request.socket.isOpen) {
        request.answerAfter(mode(request.host) == Mode.SLOW ? SLOW_MS : 0, respond(request));
      }
      return isRead;
    });
    if (hasMember && network.nowMs - heardAtMs > SESSION_MS) {
      removeMember();
      onExpiry.run();
    }
  }

  private AbstractResponse respond(Sent request) {
    Mode mode = mode(request.host);
    if (mode == null) {
      return outcome(request, validate(committerOf(request)));
    }
    if (mode.needsRestart() || mode == Mode.RETRYING) {
      return request.errorResponse(
          mode == Mode.RETRYING ? Errors.COORDINATOR_LOAD_IN_PROGRESS : Errors.GROUP_ID_NOT_FOUND);
    }
    if (request.body.apiKey() == ApiKeys.STREAMS_GROUP_HEARTBEAT) {
      return heartbeat(request);
    }
    return outcome(request, hasMember ? Errors.NONE : Errors.UNKNOWN_MEMBER_ID);
  }

  private static AbstractResponse outcome(Sent request, Errors error) {
    if (error != Errors.NONE) {
      return request.errorResponse(error);
    }
    return switch (request.body.apiKey()) {
      case OFFSET_FETCH -> new OffsetFetchResponse(new OffsetFetchResponseData(), (short) 9);
      case OFFSET_COMMIT -> new OffsetCommitResponse(new OffsetCommitResponseData());
      case TXN_OFFSET_COMMIT -> RoutedClients.txnCommitted();
      case END_TXN -> new EndTxnResponse(new EndTxnResponseData());
      default -> new ProduceResponse(new ProduceResponseData());
    };
  }

  private AbstractResponse heartbeat(Sent request) {
    int epoch = ((StreamsGroupHeartbeatRequestData) request.body.data()).memberEpoch();
    if (epoch < 0) {
      removeMember();
      return RoutedClients.accepted(epoch, null);
    }
    if (epoch > 0 && !hasMember) {
      return request.errorResponse(Errors.UNKNOWN_MEMBER_ID);
    }
    boolean mustRepeat = hasMember && memberSocket != request.socket;
    memberSocket = request.socket;
    heardAtMs = network.nowMs;
    if (mustRepeat) {
      return request.errorResponse(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    }
    if (epoch == 0) {
      hasMember = true;
      groupEpoch++;
      replaceIdentity();
    }
    return RoutedClients.accepted(groupEpoch, lendsIdentity ? "p" + placeholder : null);
  }

  private void removeMember() {
    hasMember = false;
    replaceIdentity();
  }

  /** Returns null for a request that carries no identity. */
  private static String committerOf(Sent request) {
    return switch (request.body.data()) {
      case OffsetCommitRequestData commit -> commit.memberId();
      case TxnOffsetCommitRequestData commit -> commit.memberId();
      default -> null;
    };
  }

  private Errors validate(String memberId) {
    boolean isValid = memberId == null || memberId.equals("p" + placeholder);
    return isValid ? Errors.NONE : Errors.FENCED_INSTANCE_ID;
  }
}
