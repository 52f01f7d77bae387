package io.headgate.streams;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.Sensor;
import org.apache.kafka.common.metrics.stats.CumulativeSum;
import org.apache.kafka.common.protocol.Errors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs and counts the loss and the return of Headgate for one stream thread. */
final class OutageMonitor {
  static final String METRIC_GROUP = "headgate-metrics";

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  /** A healthy Headgate can hold a heartbeat for five seconds, which is part of this silence. */
  private static final long SILENCE_MAX_MS = 3_000;

  final AddressCheck addresses;

  private final Member member;
  private final String servers;
  private final Sensor losses;
  private final Sensor returns;

  /** Only the consumer's network thread writes this, but metrics reporters read it. */
  private volatile boolean isLost;

  private boolean wasFenced;
  private String lastReason;
  private String loggedProblem;

  OutageMonitor(Member member, List<InetSocketAddress> servers, Metrics metrics) {
    this.member = member;
    this.servers =
        servers.stream()
            .map(server -> server.getHostString() + ":" + server.getPort())
            .collect(Collectors.joining(","));
    addresses = new AddressCheck(member);
    losses = addCounter(metrics, "headgate-loss-total", "How often Headgate was lost.");
    returns = addCounter(metrics, "headgate-return-total", "How often Headgate has returned.");
    addGauge(
        metrics,
        "headgate-available",
        "1 while Headgate accepts this thread's heartbeats, otherwise 0.",
        () -> member.hasJoined() && !isLost);
    addGauge(
        metrics,
        "direct-commits-available",
        "1 while this thread can write and commit without Headgate, otherwise 0.",
        this::isIndependent);
  }

  void poll() {
    if (!isLost && member.silenceMs() >= SILENCE_MAX_MS) {
      isLost = true;
      losses.record();
      LOG.warn(
          "[{}] Headgate at {} does not accept heartbeats, or they are not being sent because no"
              + " broker is reachable. Retrying. {}",
          member.threadName(),
          servers,
          consequence());
    }
    boolean isFenced = member.state() == Member.State.FENCED;
    if (isFenced && !wasFenced) {
      LOG.warn(
          "[{}] This thread cannot commit without Headgate, so it drops its tasks and waits to rejoin.",
          member.threadName());
    }
    wasFenced = isFenced;
  }

  /** Call this after the member has handled the response to a heartbeat. */
  void answered(StreamsGroupHeartbeatResponseData response) {
    boolean isInGroup = member.state().isInGroup();
    if (!isLost && isInGroup) {
      lastReason = null;
    } else if (response.errorCode() != Errors.NONE.code()) {
      // A healthy Headgate also asks for a heartbeat to be repeated, but only once.
      if (lastReason != null && lastReason.equals(response.errorMessage())) {
        warnOnce("Headgate answers: " + lastReason.replaceAll("\\p{Cntrl}", " "));
      }
      lastReason = response.errorMessage();
    } else if (isInGroup) {
      isLost = false;
      lastReason = null;
      loggedProblem = null;
      member.cluster.outageEnded();
      returns.record();
      LOG.info("[{}] Headgate at {} accepts heartbeats again.", member.threadName(), servers);
    }
  }

  /** Logs a cause of an outage, unless it is the one that was logged last. */
  void warnOnce(String problem) {
    if (!problem.equals(loggedProblem)) {
      LOG.warn("[{}] {}", member.threadName(), problem);
    }
    loggedProblem = problem;
  }

  private boolean isIndependent() {
    return member.commitsDirectly()
        && member.cluster.hasFoundGateway()
        && addresses.leadsToBrokers();
  }

  private String consequence() {
    if (!member.state().isInGroup()) {
      String advice =
          lastReason != null
              ? "Its answer says why."
              : "Check " + Headgate.BOOTSTRAP_SERVERS_CONFIG + " and the security settings.";
      return "This thread cannot join its group until then. " + advice;
    }
    return isIndependent()
        ? "No task can move until then. This thread keeps processing if it reaches the brokers."
        : "This thread cannot commit until then.";
  }

  /** Reporters such as Micrometer recognize a counter by its class, and not by its name. */
  private static Sensor addCounter(Metrics metrics, String name, String description) {
    Sensor sensor = metrics.sensor(name);
    sensor.add(metrics.metricName(name, METRIC_GROUP, description), new CumulativeSum());
    return sensor;
  }

  private static void addGauge(
      Metrics metrics, String name, String description, BooleanSupplier value) {
    Measurable measurable = (_, _) -> value.getAsBoolean() ? 1 : 0;
    metrics.addMetric(metrics.metricName(name, METRIC_GROUP, description), measurable);
  }
}
