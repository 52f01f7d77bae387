package io.headgate.streams.stores;

import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.internals.InternalTopologyBuilder;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;

final class Fixtures {
  static final long DAY_MS = 86_400_000;
  static final long HOUR_MS = 3_600_000;

  private Fixtures() {}

  /** A compacted changelog that keeps its tombstones for a day. */
  static Changelog changelog(long atMs, String topicId, long endOffset) {
    return new Changelog(
        atMs, topicId, 0, endOffset, Long.MAX_VALUE, Map.of("cleanup.policy", "compact"), false);
  }

  /** Surveys a topology of the application "app". */
  static StoreSurvey survey(Topology topology) throws ReflectiveOperationException {
    var field = Topology.class.getDeclaredField("internalTopologyBuilder");
    field.setAccessible(true);
    InternalTopologyBuilder builder = (InternalTopologyBuilder) field.get(topology);
    builder.rewriteTopology(
        new StreamsConfig(Map.of("application.id", "app", "bootstrap.servers", "127.0.0.1:1")));
    Map<Integer, ProcessorTopology> subtopologies = new HashMap<>();
    topology
        .describe()
        .subtopologies()
        .forEach(s -> subtopologies.put(s.id(), builder.buildSubtopology(s.id())));
    return new StoreSurvey(subtopologies, builder.buildGlobalStateTopology(), Map.of());
  }
}
