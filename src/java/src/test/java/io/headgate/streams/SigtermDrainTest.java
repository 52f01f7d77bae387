package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Each test signals a JVM with the applications "a" and "b", whose drains succeed once its input is
 * closed. Its shutdown hook prints the results of leftover calls of {@link Headgate#drain}.
 */
final class SigtermDrainTest {
  private static final Duration FOREVER = ChronoUnit.FOREVER.getDuration();
  private ChildJvm child;

  @AfterEach
  void close() {
    if (child != null) {
      child.close();
    }
  }

  @Test
  void drainsAllApplicationsTogetherBeforeTheHooksDespiteARepeatedSignal() throws Exception {
    terminate("plain");
    child.await("both are draining");
    child.signal("TERM");
    assertFalse(child.exitsWithin(300));
    child.closeInput();
    child.await("answering");
    child.await("hook");
    assertFalse(assertStops("true true", 143).contains("WARN"));
  }

  @ParameterizedTest
  @CsvSource({"own-handler, 7", "failing-handler, 143", "SIG_DFL, 143"})
  void callsThePreviousHandlerAfterTheDrain(String mode, int exitCode) throws Exception {
    terminate(mode);
    child.closeInput();
    assertStops("true true", exitCode);
  }

  @ParameterizedTest
  @ValueSource(strings = {"timeout", "error", "blocked"})
  void stopsWithoutASecondDrainIfTheFirstDoesNotSucceed(String mode) throws Exception {
    terminate(mode);
    assertStops("false false", 143);
  }

  @Test
  void warnsIfNoApplicationIsInDirectMode() throws Exception {
    terminate("no-application");
    child.await("WARN io.headgate.streams.Headgate - SIGTERM drains nothing");
    assertStops("false false", 143);
  }

  @Test
  void stopsWithoutADrainOnSigint() throws Exception {
    child = new ChildJvm(SigtermDrainTest.class, "no-leftover");
    child.await("started");
    child.signal("INT");
    assertFalse(child.assertExit(130).contains("draining"));
  }

  @Test
  void endsTheDrainAndALeftoverCallOnSigint() throws Exception {
    terminate("plain");
    child.await("both are draining");
    child.signal("INT");
    assertStops("false false", 130);
  }

  @ParameterizedTest
  @CsvSource({
    "plain, -Xrs, -Xrs",
    "plain, --limit-modules=java.se, jdk.unsupported",
    "SIG_IGN, -ea, ignores"
  })
  void failsAtStartupWhereOnlyTheCallCanDrain(String mode, String option, String cause)
      throws Exception {
    child = new ChildJvm(SigtermDrainTest.class, mode, option);
    String message = child.await("IllegalStateException");
    assertTrue(message.contains(cause) && message.contains("call Headgate.drain "), message);
    child.closeInput();
    assertStops("true true", 1);
  }

  @Test
  void rejectsAMissingTimeout() {
    assertThrows(NullPointerException.class, () -> Headgate.drainOnSigterm(null));
  }

  private void terminate(String mode) throws Exception {
    child =
        new ChildJvm(SigtermDrainTest.class, mode, "-Dorg.slf4j.simpleLogger.log.io.headgate=warn");
    child.await("started");
    child.signal("TERM");
  }

  /** Returns the whole output. */
  private String assertStops(String results, int exitCode) throws Exception {
    child.await("results: " + results);
    return child.assertExit(exitCode);
  }

  public static void main(String[] args) throws Exception {
    String mode = args[0];
    if (!mode.equals("no-application")) {
      startHeadgate(List.of(join("a", mode), join("b", mode)));
    }
    Runnable hook =
        () -> {
          System.out.println("hook");
          System.out.println(
              "results: " + Headgate.drain("a", FOREVER) + " " + Headgate.drain("b", FOREVER));
        };
    if (!mode.equals("no-leftover")) {
      Runtime.getRuntime().addShutdownHook(new Thread(hook));
    }
    if (mode.startsWith("SIG_") || mode.endsWith("-handler")) {
      installPreviousHandler(mode);
    }
    // A second handler would start second drains, which get no answer.
    Headgate.drainOnSigterm(FOREVER);
    Headgate.drainOnSigterm(
        List.of("timeout", "blocked").contains(mode) ? Duration.ofMillis(100) : FOREVER);
    System.out.println("started");
    Thread.currentThread().join();
  }

  private static Member join(String applicationId, String mode) {
    Member member = new Member("thread", RoutedClients.WAIT_MAX_MS, () -> faultyClock(mode));
    member.attach(applicationId, () -> {});
    member
        .sending(RoutedClients.heartbeat(0).build().data())
        .accept(RoutedClients.accepted(1, "first").data());
    Drain.register(member);
    return member;
  }

  private static long faultyClock(String mode) {
    boolean isDrain = Thread.currentThread().getName().startsWith("headgate-drain");
    if (isDrain && mode.equals("error")) {
      throw new OutOfMemoryError("Thrown by the test");
    }
    while (isDrain && mode.equals("blocked")) {
      LockSupport.park();
    }
    return 0;
  }

  /** Answers one drain of each member with "safe", after the end of the input. */
  private static void startHeadgate(List<Member> members) {
    startDaemon(() -> {
      members.forEach(SigtermDrainTest::awaitDrain);
      System.out.println("both are draining");
    });
    startDaemon(() -> {
      new Scanner(System.in).hasNext();
      System.out.println("answering");
      var safe = RoutedClients.accepted(1, "first").data();
      safe.unknownTaggedFields().add(new RawTaggedField(9_999, new byte[] {1}));
      for (Member member : members) {
        awaitDrain(member);
        Drain.asking(member).accept(safe);
      }
    });
  }

  private static void awaitDrain(Member member) {
    while (!Drain.isHeartbeatDue(member)) {
      LockSupport.parkNanos(10_000_000);
    }
  }

  private static void startDaemon(Runnable body) {
    Thread thread = new Thread(body);
    thread.setDaemon(true);
    thread.start();
  }

  private static void installPreviousHandler(String mode) throws Exception {
    Class<?> signal = Class.forName("sun.misc.Signal");
    Class<?> type = Class.forName("sun.misc.SignalHandler");
    Object handler =
        mode.startsWith("SIG_")
            ? type.getField(mode).get(null)
            : Proxy.newProxyInstance(
                SigtermDrainTest.class.getClassLoader(),
                new Class<?>[] {type},
                (_, _, _) -> {
                  if (mode.equals("own-handler")) {
                    System.exit(7);
                  }
                  throw new IllegalStateException("Thrown by the test");
                });
    signal
        .getMethod("handle", signal, type)
        .invoke(null, signal.getConstructor(String.class).newInstance("TERM"), handler);
  }
}
