package example;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import io.micronaut.configuration.kafka.streams.ConfiguredStreamBuilder;
import io.micronaut.context.annotation.Factory;
import io.micronaut.context.annotation.Value;
import io.micronaut.context.event.BeanCreatedEventListener;
import io.micronaut.runtime.Micronaut;
import jakarta.inject.Named;
import jakarta.inject.Singleton;
import java.time.Duration;
import java.util.Objects;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaClientSupplier;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.KeyValueStore;

/** Counts the keys of its input in a store without a changelog, with the class of docs/frameworks.md. */
@Factory
public class UnloggedMicronautApplication {
  public static void main(String[] args) {
    Micronaut.run(UnloggedMicronautApplication.class, args);
  }

  @Singleton
  @Named("default")
  KStream<String, String> counts(@Named("default") ConfiguredStreamBuilder builder) {
    String id = builder.getConfiguration().getProperty("application.id");
    KStream<String, String> input = builder.stream(id + "-in", Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts").withLoggingDisabled())
        .toStream().mapValues(String::valueOf).to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}

// Include the block of docs/frameworks.md with "class DirectMode".
