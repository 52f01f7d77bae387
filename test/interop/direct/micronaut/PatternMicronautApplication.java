package example;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import io.micronaut.configuration.kafka.streams.ConfiguredStreamBuilder;
import io.micronaut.context.annotation.Factory;
import io.micronaut.context.annotation.Value;
import io.micronaut.context.event.BeanCreatedEvent;
import io.micronaut.context.event.BeanCreatedEventListener;
import io.micronaut.core.annotation.Order;
import io.micronaut.core.order.Ordered;
import io.micronaut.runtime.Micronaut;
import jakarta.inject.Named;
import jakarta.inject.Singleton;
import java.time.Duration;
import java.util.Objects;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaClientSupplier;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** Counts the keys of the topics that match a pattern, with the classes of docs/frameworks.md. */
@Factory
public class PatternMicronautApplication {
  public static void main(String[] args) {
    Micronaut.run(PatternMicronautApplication.class, args);
  }

  @Singleton
  @Named("default")
  KStream<String, String> counts(@Named("default") ConfiguredStreamBuilder builder) {
    String id = builder.getConfiguration().getProperty("application.id");
    KStream<String, String> input = builder.stream(Pattern.compile(id + "-in-.*"), Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.as("counts")).toStream().mapValues(String::valueOf)
        .to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}

// Include the block of docs/frameworks.md with "class DirectMode".

// Include the block of docs/frameworks.md with "class SourcePatterns".
