package io.headgate.streams;

import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Drains all applications of this JVM on SIGTERM. A shutdown hook would be too late: the JVM starts
 * all hooks at once, so the others would close loggers and pools while the tasks still run.
 */
final class SigtermDrain {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  /** How long after its timeout a drain is abandoned, as when its logger blocks. */
  private static final Duration OVERRUN_MAX = Duration.ofSeconds(2);

  /** Whether each application is safe to stop, by application id. It is empty before SIGTERM. */
  private static final Map<String, CompletableFuture<Boolean>> RESULTS = new ConcurrentHashMap<>();

  private static volatile Duration drainTimeout;
  private static boolean isInstalled;

  private SigtermDrain() {}

  static synchronized void install(Duration timeout) {
    drainTimeout = timeout;
    if (!isInstalled) {
      new SigtermHandler(() -> drainAll(drainTimeout)).install();
      isInstalled = true;
    }
  }

  /**
   * Returns the result of the drain that SIGTERM has started, or else runs a drain. The timeouts of
   * two consecutive drains would exceed the platform's grace period.
   */
  static boolean joinOrRun(String applicationId, Duration timeout) {
    CompletableFuture<Boolean> result = RESULTS.get(applicationId);
    if (result == null || KafkaInternals.isStreamThread()) {
      return new Drain(applicationId).run(timeout);
    }
    return completesWithin(result, timeout) && result.join();
  }

  private static void drainAll(Duration timeout) {
    Set<String> applicationIds = Drain.applicationIds();
    if (applicationIds.isEmpty()) {
      warnOfNoApplication();
      return;
    }
    try {
      applicationIds.forEach(applicationId -> start(applicationId, timeout));
      Future<?> all =
          CompletableFuture.allOf(RESULTS.values().toArray(CompletableFuture<?>[]::new));
      if (!completesWithin(all, timeout)) {
        completesWithin(all, OVERRUN_MAX);
      }
    } finally {
      RESULTS.values().forEach(result -> result.complete(false));
    }
  }

  /** Logs on another thread, so that a logger that blocks cannot prevent the shutdown. */
  private static void warnOfNoApplication() {
    Runnable warn =
        () ->
            LOG.warn(
                "SIGTERM drains nothing, because no application in this JVM is running in direct"
                    + " mode. Call Headgate.configure() on the application's properties. Through"
                    + " the gateway, drain with a stop hook instead.");
    completesWithin(
        CompletableFuture.runAsync(warn, task -> new Thread(task, "headgate-warning").start()),
        OVERRUN_MAX);
  }

  private static void start(String applicationId, Duration timeout) {
    Drain drain = new Drain(applicationId);
    try {
      // SIGINT or System.exit must not wait for a hook that has joined this drain.
      Runtime.getRuntime()
          .addShutdownHook(new Thread(() -> drain.cancel("The JVM has begun to shut down.")));
    } catch (IllegalStateException alreadyShuttingDown) {
      return;
    }
    CompletableFuture<Boolean> result = new CompletableFuture<>();
    RESULTS.put(applicationId, result);
    Runnable run =
        () -> {
          try {
            LOG.info(
                "[{}] Draining on SIGTERM, for up to {} s.", applicationId, timeout.toSeconds());
            result.complete(drain.run(timeout));
          } catch (RuntimeException | Error e) {
            LOG.warn("[{}] The drain is incomplete, because it failed.", applicationId, e);
          } finally {
            result.complete(false);
          }
        };
    new Thread(run, "headgate-drain-" + applicationId).start();
  }

  private static boolean completesWithin(Future<?> future, Duration timeout) {
    try {
      future.get(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS);
      return true;
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      return false;
    } catch (ExecutionException | TimeoutException _) {
      return false;
    }
  }
}
