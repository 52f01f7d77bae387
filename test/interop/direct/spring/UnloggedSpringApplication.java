package example;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.KeyValueStore;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.EnableKafkaStreams;
import org.springframework.kafka.config.StreamsBuilderFactoryBeanConfigurer;

/** Counts the keys of its input in a store without a changelog, with the beans of docs/frameworks.md. */
@SpringBootApplication
@EnableKafkaStreams
public class UnloggedSpringApplication {
  public static void main(String[] args) {
    SpringApplication.run(UnloggedSpringApplication.class, args);
  }

  // Include the block of docs/frameworks.md with "leaveOnClose()".

  // Include the block of docs/frameworks.md with "directMode(".

  @Bean
  KStream<String, String> counts(StreamsBuilder builder, @Value("${spring.kafka.streams.application-id}") String id) {
    KStream<String, String> input = builder.stream(id + "-in", Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts").withLoggingDisabled())
        .toStream().mapValues(String::valueOf).to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}
