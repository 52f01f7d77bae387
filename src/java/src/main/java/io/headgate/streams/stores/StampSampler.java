package io.headgate.streams.stores;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.TaskId;

/**
 * Stamps the open copies, and adds samples to their stamps. It never waits for the brokers. Each
 * sample but the first also has a task's store flushed, so that a kill leaves a copy that a sample
 * covers.
 *
 * <p>A task's stamps are written by the stream thread that has locked the task. Only that thread
 * can wipe the task's directory, and a file that appeared meanwhile would make the wipe fail.
 */
final class StampSampler {
  private static final long TICK_MS = 200;
  private static final long RETRY_MS = 5_000;

  /** Samples that expire within seconds would only load the brokers and the disk. */
  private static final long INTERVAL_MIN_MS = 1_000;

  private static final long INTERVAL_WITHOUT_USE_MS = 60_000;

  /**
   * The second sample comes early, or an instance that is killed every few hours would never flush.
   * The first has no flush, which would lengthen a handover.
   */
  private static final long FIRST_INTERVAL_MAX_MS = 60_000;

  private static final class Schedule {
    /** Null for a global store, whose offset Kafka records too rarely for a flush to help. */
    final StateStore store;

    boolean hasSample;
    long dueAtMs;
    CompletableFuture<Changelog> lookup;

    Schedule(StateStore store) {
      this.store = store;
    }
  }

  private final StoreSurvey survey;
  private final StampFiles stamps;
  private final Map<TaskId, Thread> owners;
  private final Admin admin;
  private final Function<Set<TopicPartition>, ChangelogLookup> lookUp;
  private final BiConsumer<Copy, StateStore> flush;
  private final Map<TopicPartition, Schedule> schedules = new ConcurrentHashMap<>();
  private final ThreadLocal<Long> tickedAtMs = ThreadLocal.withInitial(() -> 0L);

  /** The global topics whose partitions are not scheduled yet. */
  private final Set<String> globalTopics;

  private long globalDueAtMs;

  StampSampler(
      StoreSurvey survey,
      StampFiles stamps,
      Map<TaskId, Thread> owners,
      Admin admin,
      Function<Set<TopicPartition>, ChangelogLookup> lookUp,
      BiConsumer<Copy, StateStore> flush) {
    this.survey = survey;
    this.stamps = stamps;
    this.owners = owners;
    this.admin = admin;
    this.lookUp = lookUp;
    this.flush = flush;
    globalTopics =
        survey.changelogsOf(StoreSurvey.GLOBAL).stream()
            .map(TopicPartition::topic)
            .collect(Collectors.toCollection(ConcurrentHashMap::newKeySet));
  }

  /** Samples a changelog at once, and then for as long as its copy stays open. */
  void opened(TopicPartition partition, StateStore store) {
    schedules.put(partition, new Schedule(store));
  }

  /** Samples a changelog at once, if its copy is open. */
  void sampleAgain(TopicPartition partition) {
    schedules.computeIfPresent(partition, (_, former) -> new Schedule(former.store));
  }

  void poll(long nowMs) {
    if (Math.abs(nowMs - tickedAtMs.get()) >= TICK_MS) {
      tickedAtMs.set(nowMs);
      tick(nowMs);
    }
  }

  private synchronized void tick(long nowMs) {
    findGlobalPartitions(nowMs);
    Map<TopicPartition, Schedule> due = new HashMap<>();
    schedules.forEach((partition, schedule) -> {
      TaskId task = survey.taskOf(partition);
      Thread owner = task.equals(StoreSurvey.GLOBAL) ? Thread.currentThread() : owners.get(task);
      if (owner == null) {
        schedules.remove(partition, schedule);
      } else if (owner == Thread.currentThread() && advance(partition, schedule, nowMs)) {
        due.put(partition, schedule);
      }
    });
    if (!due.isEmpty()) {
      ChangelogLookup lookup = lookUp.apply(new HashSet<>(due.keySet()));
      due.forEach((partition, schedule) -> schedule.lookup = lookup.result(partition));
    }
  }

  /** Stores the result of a finished lookup, and returns whether the next one is due. */
  private boolean advance(TopicPartition partition, Schedule schedule, long nowMs) {
    if (schedule.lookup == null) {
      return nowMs >= schedule.dueAtMs;
    }
    if (schedule.lookup.isDone()) {
      long delayMs = RETRY_MS;
      if (!schedule.lookup.isCompletedExceptionally()) {
        Changelog changelog = schedule.lookup.join();
        stamps.addSample(partition, changelog);
        long intervalMs = CopyStamp.sampleIntervalMs(changelog.deleteRetentionMs);
        delayMs = intervalMs < INTERVAL_MIN_MS ? INTERVAL_WITHOUT_USE_MS : intervalMs;
        Store store = survey.storeOf(partition.topic());
        if (!schedule.hasSample) {
          schedule.hasSample = true;
          delayMs = Math.min(delayMs, FIRST_INTERVAL_MAX_MS);
        } else if (schedule.store != null && !store.isCustom && changelog.mayLoseTombstones()) {
          flush.accept(new Copy(survey.taskOf(partition), store.name), schedule.store);
        }
      }
      schedule.lookup = null;
      schedule.dueAtMs = nowMs + delayMs;
    }
    return false;
  }

  private void findGlobalPartitions(long nowMs) {
    if (globalTopics.isEmpty() || nowMs < globalDueAtMs) {
      return;
    }
    globalDueAtMs = nowMs + INTERVAL_WITHOUT_USE_MS;
    admin
        .describeTopics(Set.copyOf(globalTopics))
        .topicNameValues()
        .forEach((_, request) -> request.thenApply(this::openGlobal));
  }

  private boolean openGlobal(TopicDescription topic) {
    topic
        .partitions()
        .forEach(info -> opened(new TopicPartition(topic.name(), info.partition()), null));
    return globalTopics.remove(topic.name());
  }
}
