package io.headgate.streams;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.Metrics;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs and counts the loss and the return of Headgate for one stream thread. */
final class OutageMonitor {
  static final String METRIC_GROUP = "headgate-metrics";

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  /** A healthy Headgate can hold a heartbeat for five seconds, which is part of this silence. */
  private static final long SILENCE_MAX_MS = 3_000;

  private final Member member;
  private final String servers;

  /** Only the consumer's network thread writes these counters. */
  private volatile int losses;

  private volatile int returns;

  OutageMonitor(Member member, List<InetSocketAddress> servers) {
    this.member = member;
    this.servers =
        servers.stream()
            .map(server -> server.getHostString() + ":" + server.getPort())
            .collect(Collectors.joining(","));
  }

  void register(Metrics metrics) {
    add(
        metrics,
        "headgate-available",
        "1 while Headgate accepts this thread's heartbeats, otherwise 0.",
        () -> member.hasJoined() && losses == returns ? 1 : 0);
    add(metrics, "headgate-loss-total", "How often Headgate was lost.", () -> losses);
    add(metrics, "headgate-return-total", "How often Headgate has returned.", () -> returns);
    add(
        metrics,
        "direct-commits-available",
        "1 while this thread can commit without Headgate, otherwise 0.",
        () -> member.identity() == null ? 0 : 1);
  }

  void poll() {
    if (losses == returns && member.silenceMs() >= SILENCE_MAX_MS) {
      losses++;
      LOG.warn(
          "[{}] Headgate at {} does not accept heartbeats. Retrying. {}",
          member.threadName(),
          servers,
          consequence());
    }
  }

  /** Call this after each response to a heartbeat. */
  void answered() {
    if (losses > returns && member.silenceMs() < 0) {
      returns++;
      LOG.info("[{}] Headgate at {} accepts heartbeats again.", member.threadName(), servers);
    }
  }

  void gaveUp() {
    LOG.warn(
        "[{}] This thread cannot commit without Headgate, so it drops its tasks and waits to rejoin.",
        member.threadName());
  }

  private String consequence() {
    if (member.access() == Member.Access.FENCED) {
      return "This thread cannot join its group until then. Check "
          + Headgate.BOOTSTRAP_SERVERS_CONFIG
          + " and the security settings.";
    }
    return member.identity() == null
        ? "This thread's writes and commits wait until then."
        : "This thread keeps processing its tasks, but no task can move.";
  }

  private static void add(Metrics metrics, String name, String description, IntSupplier value) {
    Measurable measurable = (config, nowMs) -> value.getAsInt();
    metrics.addMetric(metrics.metricName(name, METRIC_GROUP, description), measurable);
  }
}
