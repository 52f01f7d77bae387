package io.headgate.streams.stores;

import io.headgate.streams.stores.Reading.Check;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.TaskId;

/**
 * Checks each copy that one state updater continues, and only that thread calls it.
 *
 * <p>The check of a stamped copy needs a lookup of its task's changelogs. An active task waits for
 * it together with Kafka's own lookup of the end offsets, so Kafka repeats both if the brokers do
 * not answer. A standby has no such lookup, and stays paused instead. The guard then watches the
 * restoration for gaps. It rejects a copy with an {@link OffsetOutOfRangeException}, after which
 * Kafka closes the task and opens it again.
 *
 * <p>Before Kafka restores a window or session store, it can <em>probe</em> the changelog: it lists
 * the end offsets, polls the last records for their timestamps, seeks to the first record that has
 * not expired, and asks for that position. No store gets those records, and Kafka would take a
 * rejection for a failed probe, so the guard does not judge the polls of a probe.
 */
public final class RestoreGuard implements FetchListener {
  /**
   * A standby that is promoted leaves the restore consumer, and returns at once with its stores
   * still open. It needs no second check, which would lengthen the task's pause.
   */
  private static final long PROMOTION_MAX_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long RETRY_MS = 1_000;

  private final LocalCopies copies;
  private final Consumer<byte[], byte[]> consumer;
  private final ToLongFunction<TopicPartition> offsetOfCopy;
  private final BiFunction<TopicPartition, String, StateStore> openStore;
  private final Map<TopicPartition, Reading> readings = new HashMap<>();

  /** When each changelog of a sound copy left the consumer. */
  private final Map<TopicPartition, Long> releasedAtNanos = new HashMap<>();

  /** The checks of the active tasks whose changelogs Kafka is about to assign. */
  private Map<TaskId, Check> prepared = Map.of();

  private enum Phase {
    /** The assignment has changed, and Kafka has not polled since. Only then can a probe begin. */
    ASSIGNED,
    PROBING,
    RESTORING
  }

  private Phase phase = Phase.RESTORING;

  /**
   * Creates the guard of a restore consumer.
   *
   * @param copies the application's copies
   * @param consumer the consumer, without this guard
   * @param offsetOfCopy the first offset that the store of a registered changelog lacks
   * @param openStore a store, by its name, of the task that has a registered changelog
   */
  public RestoreGuard(
      LocalCopies copies,
      Consumer<byte[], byte[]> consumer,
      ToLongFunction<TopicPartition> offsetOfCopy,
      BiFunction<TopicPartition, String, StateStore> openStore) {
    this.copies = copies;
    this.consumer = consumer;
    this.offsetOfCopy = offsetOfCopy;
    this.openStore = openStore;
  }

  /**
   * Says whether a changelog's check has already begun.
   *
   * @param partition any partition
   * @return whether it restores a persistent store, and the consumer has it
   */
  public boolean isAssigned(TopicPartition partition) {
    return readings.containsKey(partition);
  }

  /**
   * Waits for the lookups of active tasks. A task whose changelog is empty would otherwise run
   * before its check.
   *
   * @param partitions the changelogs whose end offsets Kafka has just requested
   * @param endOffsets Kafka's own request
   * @throws TimeoutException if the brokers have not answered
   */
  public void awaitLookups(Collection<TopicPartition> partitions, KafkaFuture<?> endOffsets) {
    prepared = Map.of();
    Map<TaskId, Check> checks = startChecks(partitions, Map.of());
    try {
      for (Check check : checks.values()) {
        check.lookup.get();
      }
    } catch (ExecutionException e) {
      // Kafka tries again at once, but the lookup of a missing topic fails at once too.
      endOffsets.toCompletionStage().toCompletableFuture().exceptionally(_ -> null).join();
      Utils.sleep(RETRY_MS);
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
    phase = Phase.ASSIGNED;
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
      Check check = checks.get(copies.survey.taskOf(partition));
      reading.begin(check, offsetOfCopy.applyAsLong(partition), System.currentTimeMillis());
      readings.put(partition, reading);
      releasedAtNanos.remove(partition);
      String storeName = copies.survey.storeOf(partition.topic()).name;
      copies.sampler.opened(partition, openStore.apply(partition, storeName));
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

  /** Follows the consumer's lookup of end offsets, with which a probe begins. */
  public void listingEnds() {
    if (phase == Phase.ASSIGNED) {
      phase = Phase.PROBING;
    }
  }

  /** Follows Kafka's request for a position, with which a probe ends. */
  public void positioned() {
    if (phase == Phase.PROBING) {
      phase = Phase.ASSIGNED;
    }
  }

  private void release(TopicPartition partition, Reading reading) {
    boolean isChecked = !reading.isPending() && !reading.isFindingGaps();
    if (isChecked && !reading.isIdle(System.currentTimeMillis()) && !isCondemned(partition)) {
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
    return poll(poll, System.currentTimeMillis());
  }

  ConsumerRecords<byte[], byte[]> poll(Supplier<ConsumerRecords<byte[], byte[]>> poll, long nowMs) {
    if (phase == Phase.PROBING) {
      return poll.get();
    }
    phase = Phase.RESTORING;
    repeatFailedLookups();
    checkIdleCopies(nowMs);
    readings.forEach(this::applyLookup);
    throwIfCondemned(ConsumerRecords.empty());
    Set<TopicPartition> held = unpaused(readings.keySet());
    held.removeIf(partition -> !readings.get(partition).isPending());
    ConsumerRecords<byte[], byte[]> records;
    consumer.pause(held);
    try {
      records = poll.get();
    } catch (OffsetOutOfRangeException e) {
      e.offsetOutOfRangePartitions().forEach(this::checkBeforeWipe);
      throw e;
    } finally {
      consumer.resume(held);
    }
    readings.forEach(
        (partition, reading) -> findGap(partition, reading, records.records(partition), nowMs));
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
    readings.forEach((partition, reading) -> {
      if (reading.isPending()
          && reading.check.lookup.isCompletedExceptionally()
          && System.nanoTime() - reading.check.startedAtNanos
              > TimeUnit.MILLISECONDS.toNanos(RETRY_MS)) {
        tasks.add(copies.survey.taskOf(partition));
      }
    });
    Map<TaskId, Check> checks = lookUp(tasks);
    readings.forEach((partition, reading) -> {
      if (reading.isPending()) {
        reading.check = checks.getOrDefault(copies.survey.taskOf(partition), reading.check);
      }
    });
  }

  /**
   * Checks the copies that Kafka is updating again, from the consumer's position. An unfinished
   * check is replaced too, because it would stop where the log ended when it began.
   */
  private void checkIdleCopies(long nowMs) {
    Map<TopicPartition, Long> positions = new HashMap<>();
    for (TopicPartition partition : unpaused(readings.keySet())) {
      Reading reading = readings.get(partition);
      if (reading.isIdle(nowMs) && !reading.isPending()) {
        // A finder has already passed the batches that the consumer has yet to return.
        positions.put(
            partition,
            reading.isFindingGaps() ? reading.finder.next() : positionOf(consumer, partition));
      }
    }
    positions.values().removeIf(position -> position < 0);
    Map<TaskId, Check> checks = startChecks(positions.keySet(), Map.of());
    positions.forEach((partition, position) ->
        readings
            .get(partition)
            .begin(checks.get(copies.survey.taskOf(partition)), position, nowMs));
  }

  /**
   * An offset becomes invalid if the topic is created again, or loses its last records. Kafka then
   * wipes the copy under exactly-once, so it must be set aside first. Only a retention that has
   * passed the offset is no such loss. The log's end shows nothing, because it may have grown
   * again.
   */
  private void checkBeforeWipe(TopicPartition partition, long offset) {
    if (!readings.containsKey(partition) || isCondemned(partition)) {
      return;
    }
    TaskId task = copies.survey.taskOf(partition);
    Map<TopicPartition, Changelog> changelogs =
        lookUp(Set.of(task)).get(task).lookup.exceptionally(_ -> null).join();
    LocalCopies.Flush flush = () -> flush(partition);
    if (changelogs == null) {
      // The stamps stay, so that the next check compares the topic ids.
      copies.save(partition, offset, flush);
    } else if (!copies.rejectIfRecreated(changelogs, flush)
        && offset >= changelogs.get(partition).startOffset) {
      copies.saveAndTrust(partition, offset, flush);
    }
  }

  private void flush(TopicPartition partition) throws IOException {
    for (Store store : copies.survey.persistentStoresOf(copies.survey.taskOf(partition))) {
      for (Database each : new StoreLayers(openStore.apply(partition, store.name)).databases()) {
        each.flush();
      }
    }
  }

  private void applyLookup(TopicPartition partition, Reading reading) {
    Check check = reading.check;
    if (!reading.isPending() || !check.lookup.isDone() || check.lookup.isCompletedExceptionally()) {
      return;
    }
    Map<TopicPartition, Changelog> changelogs = check.lookup.join();
    if (!check.hasComparedIds && !isCondemned(partition)) {
      check.hasComparedIds = true;
      check.isConcluded = copies.rejectIfRecreated(changelogs, () -> flush(partition));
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
      TopicPartition partition,
      Reading reading,
      List<ConsumerRecord<byte[], byte[]>> records,
      long nowMs) {
    if (!records.isEmpty()) {
      reading.activeAtMs = nowMs;
    }
    if (!reading.isFindingGaps()) {
      return;
    }
    Check check = reading.check;
    long position = positionOf(consumer, partition);
    long gap = reading.finder.find(records, position, nowMs);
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
    } catch (KafkaException _) {
      return -1;
    }
  }
}
