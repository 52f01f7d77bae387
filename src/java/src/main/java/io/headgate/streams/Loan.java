package io.headgate.streams;

import java.util.HashSet;
import java.util.Set;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;

/**
 * The last identity that a member has received, and the commits that it may carry.
 *
 * <p>When a member releases a task, Headgate replaces the identity, so that the broker rejects a
 * late commit for that task. The next identity must not carry such a commit either. It therefore
 * covers only the commits from the epoch in which it arrives, the floor.
 */
final class Loan {
  private enum Rejection {
    NONE,
    /** No heartbeat has been sent since the broker first rejected the identity. */
    UNREPORTED,
    REPORTED
  }

  /** A rejected identity stays here, because it is not new if Headgate lends it again. */
  private Identity identity;

  private Rejection rejection = Rejection.NONE;
  private int floorEpoch;
  private boolean hasReleased;
  private Set<String> reportedTasks = Set.of();

  Identity identity() {
    return identity;
  }

  boolean covers(int commitEpoch) {
    return commitEpoch >= floorEpoch;
  }

  /** A heartbeat releases tasks if it joins, leaves, or omits a task of the previous report. */
  void sending(StreamsGroupHeartbeatRequestData heartbeat) {
    if (rejection == Rejection.UNREPORTED) {
      rejection = Rejection.REPORTED;
    }
    if (heartbeat.memberEpoch() <= 0) {
      identity = null;
      hasReleased = true;
      reportedTasks = Set.of();
    } else if (heartbeat.activeTasks() != null) {
      Set<String> tasks = new HashSet<>();
      for (StreamsGroupHeartbeatRequestData.TaskIds ids : heartbeat.activeTasks()) {
        ids.partitions().forEach(partition -> tasks.add(ids.subtopologyId() + "_" + partition));
      }
      hasReleased |= !tasks.containsAll(reportedTasks);
      reportedTasks = tasks;
    }
  }

  /** Returns whether the identity is new. */
  boolean receive(Identity lent, int memberEpoch) {
    if (lent.equals(identity)) {
      return false;
    }
    identity = lent;
    rejection = Rejection.NONE;
    if (hasReleased) {
      floorEpoch = memberEpoch;
      hasReleased = false;
    }
    return true;
  }

  /** Returns whether this is the identity's first rejection. */
  boolean reject() {
    if (rejection != Rejection.NONE) {
      return false;
    }
    rejection = Rejection.UNREPORTED;
    return true;
  }

  boolean isRejectionUnreported() {
    return rejection == Rejection.UNREPORTED;
  }
}
