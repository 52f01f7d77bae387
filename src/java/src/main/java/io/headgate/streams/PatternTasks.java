package io.headgate.streams;

import static java.util.stream.Collectors.toSet;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;
import org.apache.kafka.streams.processor.internals.ReadOnlyTask;
import org.apache.kafka.streams.processor.internals.StreamTask;
import org.apache.kafka.streams.processor.internals.StreamThread;
import org.apache.kafka.streams.processor.internals.Task;

/** Does what Kafka Streams omits when the inputs of the calling stream thread's tasks change. */
final class PatternTasks {
  private final Supplier<Map<String, List<String>>> topicsBySourceNode;

  PatternTasks(Supplier<Map<String, List<String>>> topicsBySourceNode) {
    this.topicsBySourceNode = topicsBySourceNode;
  }

  /**
   * Prepares the tasks for a revocation or an assignment. A replica would not know a new match when
   * it is promoted, and a revocation would overlook a task that still has a dropped input.
   */
  void adapt(Set<String> inputs) {
    Map<String, List<String>> sources = topicsBySourceNode.get();
    Predicate<TopicPartition> isDropped = partition -> !inputs.contains(partition.topic());
    for (Task task : all()) {
      PatternInternals.<ProcessorTopology>get(unwrap(task), "topology").updateSourceTopics(sources);
      forgetOffsets(task, isDropped);
      if (task instanceof StreamTask && task.inputPartitions().stream().anyMatch(isDropped)) {
        task.updateInputPartitions(inputsOf(task, isDropped.negate()), sources);
      }
    }
  }

  /**
   * Discards the buffered records of a topic, and the offsets that the tasks would commit for it.
   *
   * @return the partitions that had such an offset
   */
  Set<TopicPartition> forget(String topic) {
    Map<String, List<String>> sources = topicsBySourceNode.get();
    Predicate<TopicPartition> isOwn = partition -> partition.topic().equals(topic);
    Set<TopicPartition> consumed = new HashSet<>();
    for (Task task : all()) {
      consumed.addAll(forgetOffsets(task, isOwn));
      if (task instanceof StreamTask && task.inputPartitions().stream().anyMatch(isOwn)) {
        Set<TopicPartition> inputs = Set.copyOf(task.inputPartitions());
        task.updateInputPartitions(inputsOf(task, isOwn.negate()), sources);
        task.updateInputPartitions(inputs, sources);
      }
    }
    return consumed;
  }

  Set<TopicPartition> runningInputs() {
    return running().stream().flatMap(task -> task.inputPartitions().stream()).collect(toSet());
  }

  /** Makes the next commit include the position of a partition that has had no record. */
  void commitLater(TopicPartition partition, long position) {
    for (StreamTask task : running()) {
      if (task.inputPartitions().contains(partition)) {
        task.updateNextOffsets(partition, new OffsetAndMetadata(position));
        // A task needs a commit if its position is more than one past its last record.
        PatternInternals.<Map<TopicPartition, Long>>get(task, "consumedOffsets")
            .put(partition, position - 2);
      }
    }
  }

  private static Set<TopicPartition> forgetOffsets(Task task, Predicate<TopicPartition> selects) {
    if (!(unwrap(task) instanceof StreamTask active)) return Set.of();
    Map<TopicPartition, ?> consumed = PatternInternals.get(active, "consumedOffsets");
    Map<TopicPartition, ?> next =
        PatternInternals.get(active, "nextOffsetsAndMetadataToBeConsumed");
    Set<TopicPartition> selected = next.keySet().stream().filter(selects).collect(toSet());
    consumed.keySet().removeIf(selects);
    next.keySet().removeIf(selects);
    return selected;
  }

  private static Set<TopicPartition> inputsOf(Task task, Predicate<TopicPartition> selects) {
    return task.inputPartitions().stream().filter(selects).collect(toSet());
  }

  private static List<StreamTask> running() {
    return all().stream()
        .filter(task -> task instanceof StreamTask && task.state() == Task.State.RUNNING)
        .map(StreamTask.class::cast)
        .toList();
  }

  /** A task that belongs to the state updater is wrapped. Another thread can close a consumer. */
  private static Set<Task> all() {
    return Thread.currentThread() instanceof StreamThread thread
        ? thread.readyOnlyAllTasks()
        : Set.of();
  }

  private static Task unwrap(Task task) {
    return task instanceof ReadOnlyTask ? unwrap(PatternInternals.get(task, "task")) : task;
  }
}
