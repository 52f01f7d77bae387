package example;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import io.micronaut.configuration.kafka.streams.ConfiguredStreamBuilder;
import io.micronaut.context.annotation.Factory;
import io.micronaut.context.annotation.Value;
import io.micronaut.context.event.BeanCreatedEventListener;
import io.micronaut.http.HttpStatus;
import io.micronaut.http.annotation.Controller;
import io.micronaut.http.annotation.Get;
import io.micronaut.runtime.Micronaut;
import jakarta.inject.Inject;
import jakarta.inject.Named;
import jakarta.inject.Singleton;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaClientSupplier;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** Runs two applications, each of which counts the keys of its input. */
@Factory
public class MicronautApplication {
  public static void main(String[] args) {
    Micronaut.run(MicronautApplication.class, args);
  }

  @Singleton
  @Named("default")
  KStream<String, String> payments(@Named("default") ConfiguredStreamBuilder builder) {
    return count(builder);
  }

  @Singleton
  @Named("refunds")
  KStream<String, String> refunds(@Named("refunds") ConfiguredStreamBuilder builder) {
    return count(builder);
  }

  private static KStream<String, String> count(ConfiguredStreamBuilder builder) {
    String id = builder.getConfiguration().getProperty("application.id");
    KStream<String, String> input = builder.stream(id + "-in", Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.as("counts")).toStream().mapValues(String::valueOf)
        .to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}

// Include the block of docs/frameworks.md with "class DirectMode".

// Include the block of docs/frameworks.md with "class RunningController".
