package io.headgate.streams;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.HeartbeatRequest;
import org.apache.kafka.common.requests.OffsetCommitRequest;
import org.apache.kafka.common.requests.TxnOffsetCommitRequest;

/**
 * The identity of the placeholder, which is Headgate's own member in the broker's group. Headgate
 * lends it for commits, and replaces it before it grants a borrower's task to another member.
 */
record Identity(int generationId, String memberId, String instanceId) {
  private static final Set<Errors> REJECTIONS =
      Set.of(
          Errors.FENCED_INSTANCE_ID,
          Errors.UNKNOWN_MEMBER_ID,
          Errors.ILLEGAL_GENERATION,
          Errors.REBALANCE_IN_PROGRESS,
          Errors.GROUP_ID_NOT_FOUND,
          Errors.STALE_MEMBER_EPOCH);

  /** Returns null if the fields hold no valid identity. Commits then go through Headgate. */
  static Identity read(List<RawTaggedField> fields) {
    byte[] value = Tags.find(fields, Tags.DIRECT_MODE);
    return value == null ? null : decode(ByteBuffer.wrap(value));
  }

  /** Whether a response lets the member keep the identity that it has. */
  static boolean isKept(List<RawTaggedField> fields) {
    byte[] value = Tags.find(fields, Tags.DIRECT_MODE);
    return value != null && value.length == 0;
  }

  /** Whether the broker has rejected the identity in a request. */
  static boolean isRejected(ClientResponse response) {
    return Requests.hasError(response, REJECTIONS);
  }

  /** Returns a classic heartbeat, which checks the identity and keeps the placeholder alive. */
  AbstractRequest.Builder<?> heartbeat(String groupId) {
    return new HeartbeatRequest.Builder(
        new HeartbeatRequestData()
            .setGroupId(groupId)
            .setGenerationId(generationId)
            .setMemberId(memberId)
            .setGroupInstanceId(instanceId));
  }

  /**
   * Returns a commit with this identity. The original is unchanged, so Headgate can still get it.
   */
  AbstractRequest.Builder<?> substituteIn(AbstractRequest.Builder<?> commit) {
    return new AbstractRequest.Builder<AbstractRequest>(
        commit.apiKey(), commit.oldestAllowedVersion(), commit.latestAllowedVersion()) {
      @Override
      public AbstractRequest build(short version) {
        return substituteIn(commit.build(version));
      }

      @Override
      public String toString() {
        return commit.toString();
      }
    };
  }

  /** A builder can lower the version, so the copy takes that of the built request. */
  private AbstractRequest substituteIn(AbstractRequest commit) {
    if (commit instanceof OffsetCommitRequest offsetCommit) {
      return new OffsetCommitRequest(
          offsetCommit
              .data()
              .duplicate()
              .setMemberId(memberId)
              .setGroupInstanceId(instanceId)
              .setGenerationIdOrMemberEpoch(generationId),
          commit.version());
    }
    TxnOffsetCommitRequestData data = ((TxnOffsetCommitRequest) commit).data().duplicate();
    KafkaInternals.setGeneration(data, generationId);
    return new TxnOffsetCommitRequest(
        data.setMemberId(memberId).setGroupInstanceId(instanceId), commit.version());
  }

  private static Identity decode(ByteBuffer buffer) {
    try {
      Identity identity = new Identity(buffer.getInt(), readString(buffer), readString(buffer));
      // A broker does not validate a commit that names no member.
      return identity.generationId < 0 || identity.memberId.isEmpty() ? null : identity;
    } catch (BufferUnderflowException _) {
      return null;
    }
  }

  /** Reads a compact string, whose length takes one or two bytes. */
  private static String readString(ByteBuffer buffer) {
    int first = buffer.get();
    int length = (first < 0 ? (first & 0x7f) | (buffer.get() << 7) : first) - 1;
    if (length < 0 || length > buffer.remaining()) {
      throw new BufferUnderflowException();
    }
    byte[] bytes = new byte[length];
    buffer.get(bytes);
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
