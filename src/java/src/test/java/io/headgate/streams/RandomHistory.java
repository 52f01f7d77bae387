package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.FakeNetwork.Socket;
import io.headgate.streams.SimulatedCluster.Mode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.SplittableRandom;
import org.apache.kafka.common.protocol.ApiKeys;

/** Runs the real routers through the faults that a seed selects, and checks the library's rules. */
final class RandomHistory extends RoutedClients {
  private static final int TICK_MS = 100;
  private static final int EPISODES = 5;
  private static final List<String> ADDRESSES = List.of("hg1", "hg2");
  private static final int[] LENGTHS_MAX_MS = {3_000, 10_000, 20_000, 45_000, 120_000};

  /** Enough for a thread to leave any bad connection, rejoin, and be answered promptly. */
  private static final int RECOVERY_MS = 45_000;

  /** The interval of the identity checks, and a margin for their response. */
  private static final int STOP_MS = 4_000;

  /** The faults so far, for the message of a failure. */
  final List<String> log = new ArrayList<>();

  final SimulatedThread thread;

  private final Random random;
  private final SimulatedCluster cluster = new SimulatedCluster(network);
  private final long startMs = network.nowMs;

  /** Whether both addresses are one balancer. Otherwise each is an instance. */
  private final boolean isBalanced;

  /** Since when each address has led all new connections to a serving instance. */
  private final Map<String, Long> servingSinceMs = new HashMap<>();

  private long refusingSinceMs = Long.MAX_VALUE;
  private long expiredAtMs;
  private Socket heartbeatSocket;

  RandomHistory(long seed) {
    // The first values of Random are similar for consecutive seeds.
    random = new Random(new SplittableRandom(seed).nextLong());
    isBalanced = random.nextBoolean();
    boolean isTransactional = random.nextBoolean();
    thread = new SimulatedThread(this, random, isTransactional);
    note("balanced: " + isBalanced + ", transactional: " + isTransactional);
    network.balancers.putAll(Map.of("hg1", "a", "hg2", isBalanced ? "a" : "b"));
    network.onClose = this::checkClose;
    cluster.onExpiry = this::checkExpiry;
    cluster.onRequest =
        request -> {
          assertFalse(
              thread.forbiddenCommits.contains(request.request.correlationId()),
              "A commit reached a server from outside the group or after a failed write");
          if (request.body.apiKey() == ApiKeys.STREAMS_GROUP_HEARTBEAT) {
            heartbeatSocket = request.socket;
          }
        };
  }

  void run() {
    if (random.nextBoolean()) {
      note("a proxy rewrites the cluster id");
      network.rewrittenIds.put(FakeNetwork.BROKER.host(), "virtual");
    }
    if (random.nextInt(4) == 0) {
      setAll(Mode.OTHER_CLUSTER);
      pass(random.nextInt(60_000));
      setAll(Mode.SERVING);
    }
    pass(3_000);
    for (int episode = 0; episode < EPISODES; episode++) {
      int kind = random.nextInt(10);
      if (kind == 0) {
        shortErrors();
      } else if (kind == 1) {
        constantDelay();
      } else if (kind == 2) {
        excludedInstance();
      } else {
        randomFault();
      }
    }
    recover();
    int commits = thread.commits;
    pass(30_000);
    assertTrue(thread.commits > commits, "The thread no longer commits");
  }

  private void randomFault() {
    Mode[] modes = Mode.values();
    Mode mode = modes[random.nextInt(modes.length)];
    for (String host : SimulatedCluster.HOSTS) {
      int choice = random.nextInt(5);
      cluster.setMode(host, choice < 3 ? mode : choice < 4 ? Mode.SERVING : cluster.mode(host));
    }
    if (isBalanced) {
      String host = SimulatedCluster.HOSTS.get(random.nextInt(2));
      network.balancers.replaceAll((_, _) -> host);
    }
    cluster.lendsIdentity = random.nextInt(4) > 0;
    note(
        String.format("a: %s, b: %s, %s", cluster.mode("a"), cluster.mode("b"), network.balancers));
    int lengthMs = random.nextInt(LENGTHS_MAX_MS[random.nextInt(LENGTHS_MAX_MS.length)]);
    int eventAtMs = random.nextInt(lengthMs + 1);
    pass(eventAtMs);
    randomEvent();
    pass(lengthMs - eventAtMs);
  }

  /** The member's instance loses its route to Kafka, and only it can close its connections. */
  private void excludedInstance() {
    String other = heartbeatSocket.host.equals("a") ? "b" : "a";
    note(heartbeatSocket.host + " is excluded");
    cluster.setMode(heartbeatSocket.host, random.nextBoolean() ? Mode.RETRYING : Mode.CLOSING);
    cluster.setMode(other, Mode.SERVING);
    if (isBalanced) {
      network.balancers.replaceAll((_, _) -> other);
    }
    pass(random.nextInt(90_000));
  }

  private void randomEvent() {
    int event = random.nextInt(6);
    if (event == 0) {
      note("the thread leaves");
      thread.leave();
    } else if (event == 1) {
      note("the identity is replaced");
      cluster.replaceIdentity();
    } else if (event == 2 && cluster.mode(heartbeatSocket.host) != Mode.FROZEN) {
      note("the server closes the connection");
      heartbeatSocket.isOpen = false;
    }
  }

  /** A failover or a shard load must not make every thread reconnect. */
  private void shortErrors() {
    recover();
    Socket before = heartbeatSocket;
    int count = network.sockets.size();
    setAll(Mode.RETRYING);
    pass(10_000);
    setAll(Mode.SERVING);
    pass(10_000);
    assertTrue(before.isOpen, "Ten seconds of retriable errors closed the connection");
    // A producer that has not needed Headgate before opens its first connections.
    boolean mayConnect = thread.isTransactional;
    assertTrue(mayConnect || network.sockets.size() == count, "They opened a connection");
  }

  private void constantDelay() {
    recover();
    setAll(Mode.SLOW);
    long sinceMs = thread.memberSinceMs;
    pass(90_000);
    assertTrue(
        thread.memberSinceMs == sinceMs && network.nowMs - thread.acceptedAtMs < 30_000,
        "A constant delay let no heartbeat through");
  }

  private void recover() {
    setAll(Mode.SERVING);
    cluster.lendsIdentity = true;
    pass(RECOVERY_MS);
    assertTrue(member.commitsDirectly(), "The member has not recovered");
  }

  private void setAll(Mode mode) {
    note("all: " + mode);
    SimulatedCluster.HOSTS.forEach(host -> cluster.setMode(host, mode));
  }

  private void pass(int ms) {
    for (String address : ADDRESSES) {
      if (cluster.mode(network.hostAt(address)) == Mode.SERVING) {
        servingSinceMs.putIfAbsent(address, network.nowMs);
      } else {
        servingSinceMs.remove(address);
      }
    }
    boolean refuses = ADDRESSES.stream().map(network::hostAt).allMatch(network.refusing::contains);
    refusingSinceMs = refuses ? Math.min(refusingSinceMs, network.nowMs) : Long.MAX_VALUE;
    for (int elapsedMs = 0; elapsedMs < ms; elapsedMs += TICK_MS) {
      network.nowMs += TICK_MS;
      thread.poll();
      cluster.poll();
      assertTrue(
          network.nowMs - expiredAtMs != STOP_MS || commitDueAtMs >= expiredAtMs,
          "A removed member was not made to commit");
    }
  }

  private void checkExpiry() {
    note("the session expires");
    expiredAtMs = network.nowMs;
    long fromMs = network.nowMs - SimulatedCluster.SESSION_MS - TICK_MS;
    boolean couldStay =
        thread.memberSinceMs <= fromMs
            && servingSinceMs.values().stream().anyMatch(sinceMs -> sinceMs <= fromMs);
    assertFalse(couldStay, "The member was removed although an address served it for a session");
  }

  /** A lookup that began before the refusals may still end on its open connection. */
  private void checkClose(Socket socket) {
    boolean isIrreplaceable = network.nowMs - refusingSinceMs > 5_000;
    assertFalse(
        socket == heartbeatSocket && isIrreplaceable && cluster.mode(socket.host) == Mode.REFUSING,
        "A serving connection was closed while new ones were refused");
  }

  void note(String text) {
    log.add(String.format("%.1f s: %s", (network.nowMs - startMs) / 1000.0, text));
  }
}
