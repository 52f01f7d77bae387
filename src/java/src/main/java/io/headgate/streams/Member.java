package io.headgate.streams;

import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestGroup;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;

/**
 * What a stream thread knows about its membership. The network threads of its consumer and its
 * producer share this object.
 */
final class Member {
  /** Whether the member may write records and commit transactions. */
  enum Access {
    OPEN,
    /** Headgate is silent and may have removed the member, so writes wait. */
    HELD,
    /** The member is not in the group or has given up waiting, so writes fail. */
    FENCED
  }

  /** Headgate counts as silent once the acceptance of a heartbeat is this late. */
  private static final long GRACE_MS = 3_000;

  private final String threadName;
  private final long holdMaxMs;
  private final LongSupplier monotonicMs;
  private String groupId;
  private String memberId = "";

  /** Zero while the member is not in the group. */
  private int memberEpoch;

  /** Counts joins and leaves. A response to an earlier heartbeat says nothing about this one. */
  private int membership;

  private boolean hasJoined;
  private boolean isClosed;
  private boolean isUnsubscribing;
  private long silentFromMs = Long.MAX_VALUE;
  private long confirmedUntilMs = Long.MIN_VALUE;
  private long rejectedAtMs = Long.MIN_VALUE;
  private Identity identity;

  /** The member epoch of the first response that carried the identity. */
  private int identityEpoch;

  private int failovers;

  Member(String threadName, long holdMaxMs) {
    this(threadName, holdMaxMs, () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
  }

  Member(String threadName, long holdMaxMs, LongSupplier monotonicMs) {
    this.threadName = threadName;
    this.holdMaxMs = holdMaxMs;
    this.monotonicMs = monotonicMs;
  }

  String threadName() {
    return threadName;
  }

  synchronized void attach(String groupId) {
    if (this.groupId != null) {
      throw new ConfigException(
          "Two stream threads named "
              + threadName
              + " share a DirectClientSupplier. Give each KafkaStreams its own supplier or"
              + " client.id.");
    }
    this.groupId = groupId;
  }

  synchronized String groupId() {
    return groupId;
  }

  synchronized void close() {
    isClosed = true;
    endMembership();
  }

  synchronized boolean isClosed() {
    return isClosed;
  }

  synchronized void setUnsubscribing(boolean isUnsubscribing) {
    this.isUnsubscribing = isUnsubscribing;
  }

  synchronized boolean isUnsubscribing() {
    return isUnsubscribing;
  }

  synchronized boolean hasJoined() {
    return hasJoined;
  }

  /** Notes a heartbeat that is about to be sent, and returns the handler of its response. */
  synchronized Consumer<StreamsGroupHeartbeatResponseData> sending(
      StreamsGroupHeartbeatRequestData heartbeat) {
    memberId = heartbeat.memberId();
    if (heartbeat.memberEpoch() <= 0) {
      endMembership();
      boolean isJoin = heartbeat.memberEpoch() == 0;
      silentFromMs =
          isJoin ? Math.min(silentFromMs, monotonicMs.getAsLong() + GRACE_MS) : Long.MAX_VALUE;
    }
    int sentIn = membership;
    return response -> received(response, sentIn);
  }

  /** Returns how long Headgate has been silent, or a negative value if it is not. */
  synchronized long silenceMs() {
    return silentFromMs == Long.MAX_VALUE ? -1 : monotonicMs.getAsLong() - silentFromMs;
  }

  /** An identity shows that the member has not been removed, until the broker rejects it. */
  synchronized Access access() {
    if (memberEpoch == 0 || hasGivenUp()) {
      return Access.FENCED;
    }
    boolean isConfirmed = silenceMs() < 0 || monotonicMs.getAsLong() < confirmedUntilMs;
    return identity != null || isConfirmed ? Access.OPEN : Access.HELD;
  }

  /**
   * Whether writes have been held for so long that the member must drop its tasks and rejoin. Kafka
   * Streams recovers from fencing, whereas the timeouts of its clients can end the stream thread.
   */
  synchronized boolean hasGivenUp() {
    long heldFromMs = Math.max(silentFromMs, Math.max(confirmedUntilMs, rejectedAtMs));
    return memberEpoch > 0 && identity == null && monotonicMs.getAsLong() - holdMaxMs >= heldFromMs;
  }

  /**
   * Headgate validates the member of a commit. After an outage, the next heartbeat can be later.
   */
  synchronized void commitAccepted() {
    confirmedUntilMs = monotonicMs.getAsLong() + GRACE_MS;
  }

  /** Returns null if the member has not borrowed an identity. */
  synchronized Identity identity() {
    return identity;
  }

  /**
   * Returns null if Headgate must validate the commit. One from before the loan may be a retry for
   * a task that the member has since released.
   */
  synchronized Identity identityForCommit(int commitEpoch) {
    return commitEpoch >= identityEpoch && commitEpoch <= memberEpoch ? identity : null;
  }

  synchronized void identityRejected(Identity rejected) {
    if (!rejected.equals(identity)) {
      return;
    }
    identity = null;
    rejectedAtMs = monotonicMs.getAsLong();
    if (silenceMs() >= 0) {
      failovers++;
    }
  }

  /** Counts the signs of a failover: the identity was replaced, although Headgate is silent. */
  synchronized int failovers() {
    return failovers;
  }

  /** Returns the fields with which Headgate validates an OffsetFetch of this member. */
  synchronized OffsetFetchRequestGroup fetchFields() {
    return new OffsetFetchRequestGroup()
        .setGroupId(groupId)
        .setMemberId(memberId)
        .setMemberEpoch(memberEpoch);
  }

  private synchronized void received(StreamsGroupHeartbeatResponseData response, int sentIn) {
    Errors error = Errors.forCode(response.errorCode());
    if (sentIn != membership) {
      return;
    }
    if (error.exception() instanceof RetriableException) {
      // A healthy Headgate can ask a member to repeat its join several times.
      silentFromMs = memberEpoch == 0 ? Long.MAX_VALUE : silentFromMs;
      return;
    }
    if (error != Errors.NONE || response.memberEpoch() <= 0) {
      endMembership();
      silentFromMs = Long.MAX_VALUE;
      return;
    }
    hasJoined = true;
    memberEpoch = response.memberEpoch();
    silentFromMs = monotonicMs.getAsLong() + response.heartbeatIntervalMs() + GRACE_MS;
    Identity lent = Identity.read(response.unknownTaggedFields());
    if (lent == null || !lent.equals(identity)) {
      identity = lent;
      identityEpoch = memberEpoch;
    }
  }

  private void endMembership() {
    membership++;
    memberEpoch = 0;
    identity = null;
  }
}
