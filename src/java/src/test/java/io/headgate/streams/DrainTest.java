package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.FakeNetwork.Sent;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

final class DrainTest extends RoutedClients {
  private static final Duration FOREVER = ChronoUnit.FOREVER.getDuration();
  private static final byte DRAINING = 0;
  private static final byte SAFE = 1;
  private static final byte REFUSED = 2;
  private static final byte PROTECTED = 1;
  private static final int STUCK_MS = 40_000;
  private static final List<Integer> USUAL_TAGS = List.of(9_998, 10_000);

  private final Member other = new Member("other", WAIT_MAX_MS, () -> network.nowMs);
  private FutureTask<Boolean> call;
  private Thread caller;

  @BeforeEach
  void join() {
    Drain.register(member);
    accept(0, 1, "first");
  }

  @AfterEach
  void close() throws InterruptedException {
    Drain.unregister(member);
    Drain.unregister(other);
    if (caller != null) {
      caller.interrupt();
      caller.join();
    }
  }

  @Test
  void asksOnlyWhileTheCallWaits() throws Exception {
    assertEquals(USUAL_TAGS, tagsOfNextHeartbeat());
    startCall("app");
    answer(DRAINING);
    assertWaiting();
    answer(SAFE);
    assertTrue(result());
    assertEquals(Member.State.BORROWING, member.state());
    assertEquals(USUAL_TAGS, tagsOfNextHeartbeat());
  }

  @Test
  void endsTheHeartbeatWithTheBytesThatHeadgateRecognizes() {
    startCall("app");
    ByteBuffer frame = send(consumer, heartbeat(1)).body.serialize().buffer();
    byte[] bytes = new byte[frame.remaining()];
    frame.get(bytes);
    assertArrayEquals(
        new byte[] {3, -0x72, 0x4e, 1, 1, -0x71, 0x4e, 1, 1, -0x70, 0x4e, 1, 1},
        Arrays.copyOfRange(bytes, bytes.length - 13, bytes.length));
  }

  @Test
  void makesOneHeartbeatDueAtOnce() {
    heartbeatTimer.reset(60_000);
    startCall("app");
    advance(50);
    assertTrue(heartbeatTimer.isExpired());
    heartbeatTimer.reset(60_000);
    send(consumer, heartbeat(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    advance(500);
    assertFalse(heartbeatTimer.isExpired());
  }

  @Test
  void asksInNoJoinOrLeave() {
    joinOther("app");
    startCall("app");
    for (int epoch : List.of(-1, -2, 0)) {
      Sent sent = send(consumer, heartbeat(epoch));
      assertEquals(List.of(Tags.flag(10_000)), sent.body.data().unknownTaggedFields());
      sent.answer(accepted(epoch == 0 ? 2 : epoch, null));
    }
    assertWaiting();
  }

  @Test
  void endsAtARefusal() throws Exception {
    startCall("app");
    answer(REFUSED, (byte) 'n', (byte) 'o');
    assertFalse(result());
  }

  @Test
  void endsWithoutTheFieldOnlyIfTheHeartbeatAskedAndSucceeded() throws Exception {
    Sent earlier = send(consumer, heartbeat(1));
    startCall("app");
    earlier.answer(accepted(1, "first"));
    send(consumer, heartbeat(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertWaiting();
    accept(1, 1, "first");
    assertFalse(result());
  }

  @Test
  void outlastsASilentHeadgateButNotTheMembership() throws Exception {
    startCall("app");
    advance(4 * SILENT_AFTER_MS);
    assertWaiting();
    send(consumer, heartbeat(-1));
    assertFalse(result());
  }

  @Test
  void waitsForEveryThreadOfTheApplication() throws Exception {
    joinOther("app");
    startCall("app");
    answer(SAFE);
    assertWaiting();
    Drain.asking(other).accept(withResult(SAFE).data());
    assertTrue(result());
  }

  @Test
  void leavesOtherApplicationsAlone() throws Exception {
    joinOther("second");
    startCall("second");
    assertEquals(USUAL_TAGS, tagsOfNextHeartbeat());
    Drain.asking(other).accept(withResult(SAFE).data());
    assertTrue(result());
  }

  @Test
  void endsAtTheTimeoutAndForAnUnknownApplication() {
    assertFalse(Headgate.drain("app", Duration.ofMillis(30)));
    assertFalse(Headgate.drain("app", Duration.ofSeconds(-1)));
    assertFalse(Headgate.drain("unknown", FOREVER));
  }

  @Test
  void endsAtAnInterruptWhichStaysSet() {
    Thread.currentThread().interrupt();
    assertFalse(Headgate.drain("app", FOREVER));
    assertTrue(Thread.interrupted());
  }

  @Test
  void advisesALongerTimeoutIfHeadgateWasAnswering() throws Exception {
    String message = timeOutAfter(() -> answer(DRAINING));
    assertTrue(message.matches(".*was answering.*groups why app.*grace period.*"), message);
  }

  @Test
  void advisesNoLongerTimeoutIfHeadgateNeverAnsweredOrFellSilent() throws Exception {
    String message = new Drain("app").await(Duration.ZERO);
    assertTrue(message.contains("was not answering"), message);
    assertFalse(message.matches(".*(groups why|raise).*"), message);
    Runnable fallSilent =
        () -> {
          answer(DRAINING);
          advance(SILENT_AFTER_MS);
        };
    assertEquals(message, timeOutAfter(fallSilent));
  }

  @Test
  void endsForAStuckThreadOnlyOnceItsTasksAreProtected() throws Exception {
    stayInactive(STUCK_MS, Map::of);
    startCall("app");
    answer(DRAINING);
    assertWaiting();
    answer(DRAINING, (byte) 0);
    assertWaiting();
    answer(DRAINING, PROTECTED);
    assertFalse(result());
  }

  @Test
  void waitsForAWorkingThreadWhoseTasksAreProtected() throws Exception {
    startWithProtectedTasks(STUCK_MS - 2_000);
    member.activity.record();
    advance(3_000);
    assertWaiting();
    answer(SAFE);
    assertTrue(result());
  }

  @Test
  void forgetsThatTasksWereProtectedAtTheNextAnswer() {
    startWithProtectedTasks(STUCK_MS - 2_000);
    answer(DRAINING);
    advance(3_000);
    assertWaiting();
  }

  @Test
  void forgetsThatTasksWereProtectedAtAnError() {
    startWithProtectedTasks(STUCK_MS - 2_000);
    send(consumer, heartbeat(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    advance(3_000);
    assertWaiting();
  }

  @Test
  void forgetsThatTasksWereProtectedWhileHeadgateIsSilent() {
    startWithProtectedTasks(STUCK_MS - SILENT_AFTER_MS - 2_000);
    advance(SILENT_AFTER_MS);
    assertWaiting();
    advance(5_000);
    assertWaiting();
    answer(DRAINING);
    assertWaiting();
  }

  @Test
  void waitsUntilTheTasksOfEveryProcessAreProtected() throws Exception {
    stayInactive(STUCK_MS, Map::of);
    joinOther("app");
    startCall("app");
    answer(DRAINING, PROTECTED);
    Drain.asking(other).accept(withResult(DRAINING).data());
    assertWaiting();
    Drain.asking(other).accept(withResult(DRAINING, PROTECTED).data());
    assertFalse(result());
  }

  /** The consumer sends no heartbeat without a coordinator, and no lookup without a broker. */
  @Test
  void endsForAStuckThreadAfterFifteenSecondsOfSilence() throws Exception {
    stayInactive(STUCK_MS, Map::of);
    startCall("app");
    answer(DRAINING);
    while (member.silenceMs() < 14_000) {
      advance(500);
    }
    assertWaiting();
    advance(1_000);
    assertFalse(result());
  }

  @Test
  void outlastsAnOutageInWhichTheThreadWaitsForHeadgateAndThenDropsItsTasks() throws Exception {
    accept(1, 1, null);
    member.activity.start(100, Map::of);
    advance(STUCK_MS / 10);
    startCall("app");
    while (member.state() != Member.State.FENCED) {
      advance(3_000);
      assertWaiting();
    }
    member.sending(heartbeat(-1).build().data());
    assertWaiting();
    accept(0, 2, null);
    answer(SAFE);
    assertTrue(result());
  }

  @Test
  void ignoresAThreadThatHasDroppedItsTasksAndHangs() throws Exception {
    accept(1, 1, null);
    member.activity.start(100, Map::of);
    advance(SILENT_AFTER_MS + WAIT_MAX_MS);
    assertEquals(Member.State.FENCED, member.state());
    advance(STUCK_MS);
    joinOther("app");
    startCall("app");
    Drain.asking(other).accept(withResult(DRAINING).data());
    assertWaiting();
    Drain.asking(other).accept(withResult(SAFE).data());
    assertTrue(result());
  }

  /** One thread has been inactive for a poll longer, so its samples are one call ahead. */
  @Test
  void endsWhenTwoThreadsHaveDroppedTheirTasksAndHang() {
    other.attach("app", () -> {});
    other.sending(heartbeat(0).build().data()).accept(accepted(1, null).data());
    Drain.register(other);
    accept(1, 1, null);
    Supplier<Map<?, Long>> offsets =
        () -> {
          org.apache.kafka.common.utils.Utils.sleep(1);
          return Map.of();
        };
    for (Member each : List.of(member, other)) {
      each.activity.start(100, offsets);
    }
    for (int ms : List.of(SILENT_AFTER_MS + 1_000, WAIT_MAX_MS)) {
      advance(ms);
      other.state();
    }
    assertEquals(Member.State.FENCED, member.state());
    assertEquals(Member.State.FENCED, other.state());
    advance(STUCK_MS);
    other.isStuck();
    org.apache.kafka.common.utils.Utils.sleep(100);
    String reason = new Drain("app").await(Duration.ofSeconds(2));
    assertTrue(reason.startsWith("No stream thread"), reason);
  }

  /** With request.timeout.ms=60000, the leave of a fenced thread blocks unsubscribe for 60 s. */
  @Test
  void outlastsAnOutageInWhichTheLeaveWaitsForHeadgate() throws Exception {
    accept(1, 1, null);
    member.activity.start(100, Map::of);
    startCall("app");
    advance(SILENT_AFTER_MS + WAIT_MAX_MS);
    assertEquals(Member.State.FENCED, member.state());
    isUnsubscribing = true;
    member.activity.record();
    send(consumer, heartbeat(-1));
    for (int waitedMs = 0; waitedMs < STUCK_MS + 5_000; waitedMs += 1_000) {
      advance(1_000);
    }
    assertWaiting();
  }

  @Test
  void endsWhenAPollingThreadHasLackedItsCoordinatorForFortySeconds() throws Exception {
    startCall("app");
    for (int lookup = 0; lookup < 2; lookup++) {
      member.setCoordinatorKnown(true);
      advance(STUCK_MS - 1_000);
      assertWaiting();
    }
    advance(2_000);
    assertFalse(result());
  }

  @Test
  void endsWhenAThreadThatHasRejoinedLeaves() throws Exception {
    accept(1, 1, null);
    advance(SILENT_AFTER_MS + WAIT_MAX_MS);
    assertEquals(Member.State.FENCED, member.state());
    accept(0, 2, null);
    startCall("app");
    send(consumer, heartbeat(-1));
    assertFalse(result());
  }

  @Test
  void keepsItsTimeoutAndNoticesAStuckThreadWhileKafkaHoldsALock() throws Exception {
    var lock = new CompletableFuture<Map<?, Long>>();
    try {
      stayInactive(STUCK_MS, lock::join);
      assertTrue(timeOutAfter(() -> answer(DRAINING)).contains("The timeout has passed"));
      startCall("app");
      advance(10_000);
      answer(DRAINING, PROTECTED);
      assertFalse(result());
    } finally {
      lock.complete(Map.of());
    }
  }

  /** Headgate has just accepted a heartbeat afterwards. */
  private void stayInactive(int inactiveMs, Supplier<Map<?, Long>> currentOffsets) {
    member.activity.start(100, currentOffsets);
    advance(inactiveMs);
    accept(1, 1, "first");
  }

  private void startWithProtectedTasks(int inactiveMs) {
    stayInactive(inactiveMs, Map::of);
    startCall("app");
    answer(DRAINING, PROTECTED);
  }

  private String timeOutAfter(Runnable events) throws Exception {
    var reason = new FutureTask<>(() -> new Drain("app").await(Duration.ofSeconds(2)));
    new Thread(reason).start();
    while (!Drain.isHeartbeatDue(member) && !reason.isDone()) {
      Thread.yield();
    }
    events.run();
    return reason.get(60, TimeUnit.SECONDS);
  }

  private void joinOther(String groupId) {
    other.attach(groupId, () -> {});
    other.sending(heartbeat(0).build().data()).accept(accepted(1, "first").data());
    Drain.register(other);
  }

  private void startCall(String applicationId) {
    call = new FutureTask<>(() -> Headgate.drain(applicationId, FOREVER));
    caller = new Thread(call);
    caller.start();
    while (!Drain.isHeartbeatDue(member) && !Drain.isHeartbeatDue(other) && !call.isDone()) {
      Thread.yield();
    }
  }

  private void answer(byte... value) {
    send(consumer, heartbeat(1)).answer(withResult(value));
  }

  private static StreamsGroupHeartbeatResponse withResult(byte... value) {
    StreamsGroupHeartbeatResponse response = accepted(1, "first");
    response.data().unknownTaggedFields().add(0, new RawTaggedField(9_999, value));
    return response;
  }

  private boolean result() throws Exception {
    return call.get(60, TimeUnit.SECONDS);
  }

  private void assertWaiting() {
    assertThrows(TimeoutException.class, () -> call.get(100, TimeUnit.MILLISECONDS));
  }
}
