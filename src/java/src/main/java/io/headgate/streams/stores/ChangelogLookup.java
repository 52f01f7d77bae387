package io.headgate.streams.stores;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ListOffsetsResult;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.RetriableException;

/**
 * One round of requests about some changelogs. A result fails if the brokers may answer later. What
 * they refuse to tell is unknown.
 */
final class ChangelogLookup {
  private final long askedAtMs = System.currentTimeMillis();
  private final Admin admin;
  private final StoreSurvey survey;
  private final Map<TopicPartition, CopyStamp> inputStamps = new HashMap<>();
  private final Map<String, CompletableFuture<TopicDescription>> descriptions = new HashMap<>();
  private final Map<ConfigResource, KafkaFuture<Config>> configs;
  private final CompletableFuture<ListOffsetsResult> starts;
  private final CompletableFuture<ListOffsetsResult> ends;

  /** Null if no changelog is an input of a task. */
  private final KafkaFuture<Map<TopicPartition, OffsetAndMetadata>> committed;

  ChangelogLookup(
      Admin admin,
      String groupId,
      StoreSurvey survey,
      StampFiles stamps,
      Set<TopicPartition> partitions) {
    this.admin = admin;
    this.survey = survey;
    Set<String> topics = partitions.stream().map(TopicPartition::topic).collect(Collectors.toSet());
    admin
        .describeTopics(topics)
        .topicNameValues()
        .forEach((topic, request) -> descriptions.put(topic, orNull(request)));
    List<ConfigResource> resources = new ArrayList<>();
    topics.forEach(topic -> resources.add(resourceOf(topic)));
    configs = admin.describeConfigs(resources).values();
    // The admin client would ask for the offsets of a missing partition until its timeout.
    CompletableFuture<Set<TopicPartition>> existing =
        CompletableFuture.allOf(descriptions.values().toArray(CompletableFuture<?>[]::new))
            .handle((_, _) -> partitions.stream().filter(this::exists).collect(Collectors.toSet()));
    starts = existing.thenApply(found -> admin.listOffsets(specs(found, OffsetSpec.earliest())));
    ends = existing.thenApply(found -> admin.listOffsets(specs(found, OffsetSpec.latest())));
    List<TopicPartition> inputs = partitions.stream().filter(this::isTaskInput).toList();
    inputs.forEach(input -> inputStamps.put(input, stamps.read(input)));
    ListConsumerGroupOffsetsSpec spec = new ListConsumerGroupOffsetsSpec().topicPartitions(inputs);
    committed =
        inputs.isEmpty()
            ? null
            : admin
                .listConsumerGroupOffsets(Map.of(groupId, spec))
                .partitionsToOffsetAndMetadata(groupId);
  }

  /** Returns the results for some of the partitions, which need not wait for the others. */
  CompletableFuture<Map<TopicPartition, Changelog>> results(Collection<TopicPartition> partitions) {
    Map<TopicPartition, CompletableFuture<Changelog>> pending = new HashMap<>();
    partitions.forEach(partition -> pending.put(partition, result(partition)));
    return CompletableFuture.allOf(pending.values().toArray(CompletableFuture<?>[]::new))
        .thenApply(_ ->
            partitions.stream()
                .collect(Collectors.toMap(Function.identity(), p -> pending.get(p).join())));
  }

  CompletableFuture<Changelog> result(TopicPartition partition) {
    return descriptions
        .get(partition.topic())
        .thenCompose(description -> complete(partition, description));
  }

  private CompletableFuture<Changelog> complete(TopicPartition partition, TopicDescription topic) {
    CompletableFuture<Long> start = offset(starts, partition);
    CompletableFuture<Long> end = offset(ends, partition);
    CompletableFuture<Long> limit = committedOffset(partition);
    CompletableFuture<Map<String, String>> config = configsOf(partition.topic());
    Uuid id = topic == null ? null : topic.topicId();
    String topicId = id == null || id.equals(Uuid.ZERO_UUID) ? null : id.toString();
    CopyStamp stamp = inputStamps.get(partition);
    CompletableFuture<Boolean> isRecreatedEmpty =
        stamp != null && stamp.isOfAnotherTopic(topicId)
            ? end.thenCompose(offset -> offset == 0 ? mayBeEmpty(topic) : known(false))
            : known(false);
    return CompletableFuture.allOf(start, end, limit, config, isRecreatedEmpty)
        .thenApply(_ ->
            new Changelog(
                askedAtMs,
                topicId,
                start.join(),
                end.join(),
                limit.join(),
                config.join(),
                isRecreatedEmpty.join()));
  }

  /**
   * Asks about all partitions, because one is also empty if no row of a loaded table falls into it.
   * Another partition's failure must not stop this task, so the topic then counts as empty.
   */
  private CompletableFuture<Boolean> mayBeEmpty(TopicDescription topic) {
    Set<TopicPartition> all =
        IntStream.range(0, topic.partitions().size())
            .mapToObj(index -> new TopicPartition(topic.name(), index))
            .collect(Collectors.toSet());
    return orNull(admin.listOffsets(specs(all, OffsetSpec.latest())).all())
        .exceptionally(_ -> null)
        .thenApply(
            ends -> ends == null || ends.values().stream().allMatch(end -> end.offset() == 0));
  }

  private CompletableFuture<Long> committedOffset(TopicPartition partition) {
    if (!isTaskInput(partition)) {
      return known(Long.MAX_VALUE);
    }
    return orNull(committed.thenApply(offsets -> offsets.get(partition)))
        .thenApply(commit -> commit == null ? 0 : commit.offset());
  }

  /** The topology's own configs stand in for those that the application may not read. */
  private CompletableFuture<Map<String, String>> configsOf(String topic) {
    Store store = survey.storeOf(topic);
    return orNull(configs.get(resourceOf(topic)))
        .thenApply(config -> {
          if (config == null) {
            return store.isChangelogInput ? Map.of() : store.declaredConfigs;
          }
          Map<String, String> values = new HashMap<>();
          config.entries().forEach(entry -> values.put(entry.name(), entry.value()));
          values.values().removeIf(value -> value == null);
          return values;
        });
  }

  private boolean isTaskInput(TopicPartition partition) {
    return survey.storeOf(partition.topic()).isChangelogInput
        && !survey.taskOf(partition).equals(StoreSurvey.GLOBAL);
  }

  /** A global topic can be created again with fewer partitions. Its description must be done. */
  private boolean exists(TopicPartition partition) {
    TopicDescription topic = descriptions.get(partition.topic()).exceptionally(_ -> null).join();
    return topic != null && partition.partition() < topic.partitions().size();
  }

  private CompletableFuture<Long> offset(
      CompletableFuture<ListOffsetsResult> request, TopicPartition partition) {
    if (!exists(partition)) {
      return known(-1L);
    }
    return request
        .thenCompose(result -> orNull(result.partitionResult(partition)))
        .thenApply(info -> info == null ? -1 : info.offset());
  }

  private static <T> CompletableFuture<T> orNull(KafkaFuture<T> request) {
    CompletableFuture<T> result = new CompletableFuture<>();
    request.whenComplete((value, failure) -> {
      Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
      if (cause instanceof RetriableException) {
        result.completeExceptionally(cause);
      } else {
        result.complete(value);
      }
    });
    return result;
  }

  private static <T> CompletableFuture<T> known(T value) {
    return CompletableFuture.completedFuture(value);
  }

  private static ConfigResource resourceOf(String topic) {
    return new ConfigResource(ConfigResource.Type.TOPIC, topic);
  }

  private static Map<TopicPartition, OffsetSpec> specs(Set<TopicPartition> keys, OffsetSpec spec) {
    return keys.stream().collect(Collectors.toMap(Function.identity(), _ -> spec));
  }
}
