package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.InvalidOffsetException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.utils.Utils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks the copy of each global store before Kafka opens it. Afterwards, Kafka could delete that
 * copy only by failing the application's start.
 */
public final class GlobalCheck implements FetchListener {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(100);
  private static final long RETRY_MS = 1_000;

  /** A closed store has nothing to flush. */
  private static final LocalCopies.Flush CLOSED = () -> {};

  private final LocalCopies copies;
  private final Consumer<byte[], byte[]> consumer;

  /** Null unless a partition is being read. */
  private GapFinder finder;

  /**
   * Prepares the check.
   *
   * @param copies the application's copies
   * @param consumer the global consumer, whose thread has not started
   */
  public GlobalCheck(LocalCopies copies, Consumer<byte[], byte[]> consumer) {
    this.copies = copies;
    this.consumer = consumer;
  }

  /** Discards each copy that may be stale, and waits for the brokers to tell. */
  public void run() {
    Set<TopicPartition> stamped = copies.stamps.list(Copy.whole(StoreSurvey.GLOBAL));
    Map<Copy, Map<TopicPartition, Changelog>> byCopy = new HashMap<>();
    lookUp(stamped)
        .forEach((partition, changelog) ->
            byCopy
                .computeIfAbsent(copies.survey.copyOf(partition), _ -> new HashMap<>())
                .put(partition, changelog));
    byCopy.forEach(this::judge);
    copies.folders.sweep();
  }

  @Override
  public boolean isListening() {
    return finder != null;
  }

  @Override
  public void fetched(String topic, int partition, ByteBuffer batches) {
    finder.fetched(topic, partition, batches);
  }

  private void judge(Copy copy, Map<TopicPartition, Changelog> changelogs) {
    Set<TopicPartition> stamped = copies.stamps.list(copy);
    if (copies.rejectIfRecreated(changelogs, CLOSED)) {
      return;
    }
    Map<TopicPartition, Long> offsets = GlobalOffsets.read(copies.root, copies.survey, stamped);
    offsets.forEach((partition, offset) -> {
      long endOffset = changelogs.get(partition).endOffset;
      if (endOffset >= 0 && offset > endOffset) {
        copies.saveAndTrust(partition, offset, CLOSED);
      }
    });
    for (Map.Entry<TopicPartition, Long> entry : offsets.entrySet()) {
      TopicPartition partition = entry.getKey();
      long gap = findGap(partition, entry.getValue(), changelogs.get(partition));
      if (gap != GapFinder.NONE) {
        copies.rejectGap(partition, gap, changelogs);
        return;
      }
    }
  }

  /** Returns nothing if a topic is missing, which Kafka's own start reports. */
  private Map<TopicPartition, Changelog> lookUp(Set<TopicPartition> stamped) {
    if (stamped.isEmpty()) {
      return Map.of();
    }
    Set<TopicPartition> partitions = new HashSet<>(stamped);
    partitions.addAll(copies.survey.changelogsOf(StoreSurvey.GLOBAL));
    while (true) {
      try {
        return copies.lookUp.apply(partitions).results(partitions).get();
      } catch (ExecutionException e) {
        if (e.getCause() instanceof UnknownTopicOrPartitionException) {
          return Map.of();
        }
        LOG.warn(
            "The check of the global stores waits for the brokers: {}", e.getCause().toString());
        Utils.sleep(RETRY_MS);
      } catch (InterruptedException e) {
        throw new InterruptException(e);
      }
    }
  }

  /** Reads only the records that no sample covers, so a short stop costs no fetch. */
  private long findGap(TopicPartition partition, long offset, Changelog changelog) {
    CopyStamp stamp = copies.stamps.read(partition);
    if (stamp == null) {
      return GapFinder.NONE;
    }
    finder = new GapFinder(partition, stamp, changelog, offset);
    try {
      consumer.assign(List.of(partition));
      consumer.seek(partition, finder.next());
      while (!finder.isRestCovered(System.currentTimeMillis())) {
        List<ConsumerRecord<byte[], byte[]>> records =
            consumer.poll(POLL_TIMEOUT).records(partition);
        long position = RestoreGuard.positionOf(consumer, partition);
        long gap = finder.find(records, position, System.currentTimeMillis());
        // An open transaction stops the consumer before the end of the log.
        if (gap != GapFinder.NONE || consumer.currentLag(partition).equals(OptionalLong.of(0))) {
          return gap;
        }
      }
      return GapFinder.NONE;
    } catch (InvalidOffsetException | AuthorizationException e) {
      LOG.debug("Kafka's own restoration of {} will meet this error.", partition, e);
      return GapFinder.NONE;
    } finally {
      finder = null;
      consumer.unsubscribe();
    }
  }
}
