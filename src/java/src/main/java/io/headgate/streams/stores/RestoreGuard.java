package io.headgate.streams.stores;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.streams.processor.TaskId;

/**
 * Checks each copy that one state updater continues, and only that thread calls it.
 *
 * <p>The check of a stamped copy needs a lookup of its task's changelogs. An active task waits for
 * it together with Kafka's own lookup of the end offsets, so Kafka repeats both if the brokers do
 * not answer. A standby has no such lookup, and stays paused instead. The guard then watches the
 * restoration for gaps. It rejects a copy with an {@link OffsetOutOfRangeException}, after which
 * Kafka closes the task and opens it again.
 */
public final class RestoreGuard implements FetchListener {
  /**
   * A standby that is promoted leaves the restore consumer, and returns at once with its stores
   * still open. It needs no second check, which would lengthen the task's pause.
   */
  private static final long PROMOTION_MAX_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** The lookup of one task's changelogs. */
  private static final class Check {
    final long startedAtNanos = System.nanoTime();
    final CompletableFuture<Map<TopicPartition, Changelog>> lookup;
    boolean hasComparedIds;

    /** Whether the copy is condemned or kept, so that further gaps change nothing. */
    boolean isConcluded;

    Check(CompletableFuture<Map<TopicPartition, Changelog>> lookup) {
      this.lookup = lookup;
    }
  }

  /** One assigned changelog. */
  private static final class Reading {
    /** The first offset that the copy lacked when the changelog was assigned. */
    long offset;

    /** Where Kafka has positioned the consumer. It skips the expired records of a window store. */
    long soughtOffset;

    /** Null if the copy needs no check. */
    Check check;

    /** Null until the first poll after the lookup, and after each seek. */
    GapFinder finder;

    boolean isFindingGaps() {
      return finder != null && !finder.isDone() && !check.isConcluded;
    }

    boolean isPending() {
      return check != null && finder == null;
    }
  }

  private final LocalCopies copies;
  private final Consumer<byte[], byte[]> consumer;
  private final ToLongFunction<TopicPartition> offsetOfCopy;
  private final Map<TopicPartition, Reading> readings = new HashMap<>();

  /** When each changelog of a sound copy left the consumer. */
  private final Map<TopicPartition, Long> releasedAtNanos = new HashMap<>();

  /** The checks of the active tasks whose changelogs Kafka is about to assign. */
  private Map<TaskId, Check> prepared = Map.of();

  /**
   * Creates the guard of a restore consumer.
   *
   * @param copies the application's copies
   * @param consumer the consumer, without this guard
   * @param offsetOfCopy the first offset that the store of a registered changelog lacks
   */
  public RestoreGuard(
      LocalCopies copies,
      Consumer<byte[], byte[]> consumer,
      ToLongFunction<TopicPartition> offsetOfCopy) {
    this.copies = copies;
    this.consumer = consumer;
    this.offsetOfCopy = offsetOfCopy;
  }

  /**
   * Waits for the lookups of active tasks. A task whose changelog is empty would otherwise run
   * before its check.
   *
   * @param partitions the changelogs whose end offsets Kafka has just requested
   * @throws TimeoutException if the brokers have not answered
   */
  public void awaitLookups(Collection<TopicPartition> partitions) {
    prepared = Map.of();
    Map<TaskId, Check> checks = startChecks(partitions, Map.of());
    try {
      for (Check check : checks.values()) {
        check.lookup.get();
      }
    } catch (ExecutionException e) {
      throw new TimeoutException("Cannot check the local copies of " + checks.keySet(), e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new TimeoutException("Interrupted in the check of " + checks.keySet(), e);
    }
    prepared = checks;
  }

  /**
   * Follows a change of the consumer's assignment, before it is made.
   *
   * @param partitions the new assignment
   */
  public void assigning(Collection<TopicPartition> partitions) {
    Set<TopicPartition> assigned = new HashSet<>(partitions);
    for (TopicPartition partition : Set.copyOf(readings.keySet())) {
      if (!assigned.remove(partition)) {
        release(partition, readings.remove(partition));
      }
    }
    assigned.removeIf(partition -> copies.survey.storeOf(partition.topic()) == null);
    Map<TaskId, Check> checks = startChecks(assigned, prepared);
    prepared = Map.of();
    for (TopicPartition partition : assigned) {
      Reading reading = new Reading();
      reading.offset = offsetOfCopy.applyAsLong(partition);
      reading.check = checks.get(copies.survey.taskOf(partition));
      readings.put(partition, reading);
      releasedAtNanos.remove(partition);
      copies.sampler.opened(partition);
    }
  }

  /**
   * Follows a seek.
   *
   * @param partition an assigned changelog
   * @param offset the next offset to read, or 0 for the beginning
   */
  public void seeking(TopicPartition partition, long offset) {
    Reading reading = readings.get(partition);
    if (reading != null) {
      reading.soughtOffset = offset;
      reading.finder = null;
    }
  }

  private void release(TopicPartition partition, Reading reading) {
    if (!reading.isPending() && !reading.isFindingGaps() && !isCondemned(partition)) {
      releasedAtNanos.put(partition, System.nanoTime());
    }
  }

  /** Returns a check for each task that needs one. A copy without a stamp is new, or trusted. */
  private Map<TaskId, Check> startChecks(
      Collection<TopicPartition> partitions, Map<TaskId, Check> started) {
    releasedAtNanos.values().removeIf(at -> System.nanoTime() - at > PROMOTION_MAX_NANOS);
    Set<TaskId> tasks =
        partitions.stream()
            .filter(partition -> copies.survey.storeOf(partition.topic()) != null)
            .filter(partition -> !started.containsKey(copies.survey.taskOf(partition)))
            .filter(partition -> !releasedAtNanos.containsKey(partition))
            .filter(partition -> copies.stamps.read(partition) != null)
            .map(copies.survey::taskOf)
            .collect(Collectors.toSet());
    Map<TaskId, Check> checks = lookUp(tasks);
    checks.putAll(started);
    return checks;
  }

  private Map<TaskId, Check> lookUp(Set<TaskId> tasks) {
    Map<TaskId, Check> checks = new HashMap<>();
    if (!tasks.isEmpty()) {
      Set<TopicPartition> all = new HashSet<>();
      tasks.forEach(task -> all.addAll(copies.survey.changelogsOf(task)));
      ChangelogLookup lookup = copies.lookUp.apply(all);
      tasks.forEach(
          task -> checks.put(task, new Check(lookup.results(copies.survey.changelogsOf(task)))));
    }
    return checks;
  }

  /**
   * Polls for the changelogs whose copies are not known to be stale.
   *
   * @param poll the consumer's own poll
   * @return its records
   * @throws OffsetOutOfRangeException for each copy that is to be discarded
   */
  public ConsumerRecords<byte[], byte[]> poll(Supplier<ConsumerRecords<byte[], byte[]>> poll) {
    repeatFailedLookups();
    readings.forEach(this::applyLookup);
    throwIfCondemned(ConsumerRecords.empty());
    Set<TopicPartition> held = unpaused(readings.keySet());
    held.removeIf(partition -> !readings.get(partition).isPending());
    ConsumerRecords<byte[], byte[]> records;
    consumer.pause(held);
    try {
      records = poll.get();
    } catch (OffsetOutOfRangeException e) {
      e.partitions().forEach(this::checkBeforeWipe);
      throw e;
    } finally {
      consumer.resume(held);
    }
    readings.forEach(
        (partition, reading) -> findGap(partition, reading, records.records(partition)));
    throwIfCondemned(records);
    return records;
  }

  @Override
  public boolean isListening() {
    return readings.values().stream().anyMatch(Reading::isFindingGaps);
  }

  @Override
  public void fetched(String topic, int partition, ByteBuffer batches) {
    for (Reading reading : readings.values()) {
      if (reading.isFindingGaps()) {
        reading.finder.fetched(topic, partition, batches);
      }
    }
  }

  private void repeatFailedLookups() {
    Set<TaskId> tasks = new HashSet<>();
    readings.forEach(
        (partition, reading) -> {
          if (reading.isPending()
              && reading.check.lookup.isCompletedExceptionally()
              && System.nanoTime() - reading.check.startedAtNanos > RETRY_NANOS) {
            tasks.add(copies.survey.taskOf(partition));
          }
        });
    Map<TaskId, Check> checks = lookUp(tasks);
    readings.forEach(
        (partition, reading) -> {
          if (reading.isPending()) {
            reading.check = checks.getOrDefault(copies.survey.taskOf(partition), reading.check);
          }
        });
  }

  /**
   * A topic that is created again under a standby makes its offset invalid. Kafka then wipes the
   * copy under exactly-once, so it must be set aside first.
   */
  private void checkBeforeWipe(TopicPartition partition) {
    if (readings.containsKey(partition) && !isCondemned(partition)) {
      TaskId task = copies.survey.taskOf(partition);
      Map<TopicPartition, Changelog> changelogs =
          lookUp(Set.of(task)).get(task).lookup.exceptionally(failure -> Map.of()).join();
      TopicPartition recreated = copies.findRecreated(changelogs);
      if (recreated != null) {
        copies.rejectRecreated(recreated, changelogs);
      }
    }
  }

  private void applyLookup(TopicPartition partition, Reading reading) {
    Check check = reading.check;
    if (!reading.isPending() || !check.lookup.isDone() || check.lookup.isCompletedExceptionally()) {
      return;
    }
    Map<TopicPartition, Changelog> changelogs = check.lookup.join();
    TopicPartition recreated = check.hasComparedIds ? null : copies.findRecreated(changelogs);
    check.hasComparedIds = true;
    if (recreated != null && !isCondemned(partition)) {
      copies.rejectRecreated(recreated, changelogs);
      check.isConcluded = true;
    }
    CopyStamp stamp = copies.stamps.read(partition);
    if (stamp == null) {
      reading.check = null;
    } else {
      long offset = Math.max(reading.offset, reading.soughtOffset);
      reading.finder = new GapFinder(partition, stamp, changelogs.get(partition), offset);
    }
  }

  private void findGap(
      TopicPartition partition, Reading reading, List<ConsumerRecord<byte[], byte[]>> records) {
    if (!reading.isFindingGaps()) {
      return;
    }
    Check check = reading.check;
    long position = positionOf(consumer, partition);
    long gap = reading.finder.find(records, position, System.currentTimeMillis());
    if (gap != GapFinder.NONE) {
      copies.rejectGap(partition, gap, check.lookup.join());
      check.isConcluded = true;
    }
  }

  /**
   * Kafka accepts the error only for a task that it is updating, so a paused one gets it later. The
   * other changelogs must read the records again that the error discards.
   */
  private void throwIfCondemned(ConsumerRecords<byte[], byte[]> discarded) {
    Set<TopicPartition> condemned =
        readings.keySet().stream().filter(this::isCondemned).collect(Collectors.toSet());
    Map<TopicPartition, Long> offsets = new HashMap<>();
    unpaused(condemned)
        .forEach(partition -> offsets.put(partition, readings.get(partition).offset));
    if (offsets.isEmpty()) {
      return;
    }
    for (TopicPartition partition : discarded.partitions()) {
      discarded.records(partition).stream()
          .findFirst()
          .ifPresent(first -> consumer.seek(partition, first.offset()));
    }
    throw new OffsetOutOfRangeException(
        "Headgate's library discards the local copies of " + offsets.keySet(), offsets);
  }

  private boolean isCondemned(TopicPartition partition) {
    return copies.folders.isCondemned(copies.survey.taskOf(partition));
  }

  private Set<TopicPartition> unpaused(Set<TopicPartition> partitions) {
    Set<TopicPartition> result = new HashSet<>(partitions);
    result.removeAll(consumer.paused());
    return result;
  }

  /** Returns -1 instead of waiting for a broker. */
  static long positionOf(Consumer<?, ?> consumer, TopicPartition partition) {
    try {
      return consumer.position(partition, Duration.ZERO);
    } catch (KafkaException e) {
      return -1;
    }
  }
}
