package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** These tests run with a release that lacks a name for patterns, so some bypass that check. */
final class SourcePatternsTest {
  private final Properties properties = new Properties();
  private final StreamsBuilder builder = new StreamsBuilder();

  @BeforeEach
  void configure(@TempDir Path stateDir) {
    properties.put("application.id", "app");
    properties.put("bootstrap.servers", "127.0.0.1:1");
    properties.put("state.dir", stateDir.toString());
    properties.put("default.key.serde", Serdes.StringSerde.class);
    properties.put("default.value.serde", Serdes.StringSerde.class);
    Headgate.configure(properties, "127.0.0.1:1");
    builder.stream(Pattern.compile("in-.*")).to("out");
  }

  @Test
  void refusesPropertiesWithoutDirectMode() {
    assertRefuses(() -> Headgate.allowPatterns(new Properties(), builder.build()), "direct mode");
  }

  @Test
  void refusesAPatternThatRe2Lacks() {
    builder.stream(Pattern.compile("(?!test).*-x"));
    assertRefuses(() -> Headgate.allowPatterns(properties, builder.build()), "RE2 lacks");
  }

  @Test
  void refusesAPatternThatMatchesAGlobalTopic() {
    StreamsBuilder global = new StreamsBuilder();
    global.globalTable("in-rates");
    global.stream(Pattern.compile("in-.*"));
    assertRefuses(() -> Headgate.allowPatterns(properties, global.build()), "matches in-rates");
  }

  @Test
  void namesWhatTheReleaseLacks() {
    assertRefuses(() -> Headgate.allowPatterns(properties, builder.build()), "applyAssignment");
  }

  @Test
  void refusesATopologyThatKafkaStreamsHasReceived() {
    Topology topology = builder.build();
    assertThrows(UnsupportedOperationException.class, () -> new KafkaStreams(topology, properties));
    assertRefuses(() -> SourcePatterns.allow(topology), "before you construct KafkaStreams");
  }

  @Test
  void keepsTheDescriptionAndServesASecondKafkaStreams() {
    Topology topology = builder.build();
    String description = topology.describe().toString();
    for (int run = 0; run < 2; run++) {
      SourcePatterns.allow(topology);
      assertDoesNotThrow(() -> new KafkaStreams(topology, properties).close());
      assertEquals(description, topology.describe().toString());
    }
  }

  @Test
  void refusesAPatternThatWasAddedAfterTheCall() {
    Topology topology = builder.build();
    SourcePatterns.allow(topology);
    topology.addSource("late", Pattern.compile("late-.*"));
    assertRefuses(() -> SourcePatterns.allow(topology), "finished topology");
  }

  private static void assertRefuses(Executable call, String cause) {
    String message = assertThrows(ConfigException.class, call).getMessage();
    assertTrue(message.contains(cause), message);
  }
}
