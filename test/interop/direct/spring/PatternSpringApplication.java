package example;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import java.time.Duration;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaClientSupplier;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.EnableKafkaStreams;
import org.springframework.kafka.config.KafkaStreamsCustomizer;
import org.springframework.kafka.config.StreamsBuilderFactoryBean;
import org.springframework.kafka.config.StreamsBuilderFactoryBeanConfigurer;

/**
 * Counts the keys of the topics that match a pattern, with the beans of docs/frameworks.md. The input
 * lines "stop" and "start" make Spring close Kafka Streams, and construct it again from the same topology.
 */
@SpringBootApplication
@EnableKafkaStreams
public class PatternSpringApplication {
  public static void main(String[] args) {
    var factory = SpringApplication.run(PatternSpringApplication.class, args).getBean(StreamsBuilderFactoryBean.class);
    for (String line; (line = IO.readln()) != null; ) {
      if (line.equals("stop")) factory.stop();
      else factory.start();
      IO.println("Done with " + line);
    }
  }

  // Include the block of docs/frameworks.md with "leaveOnClose()".

  // Include the block of docs/frameworks.md with "directMode(".

  // Include the block of docs/frameworks.md with "sourcePatterns()".

  @Bean
  KStream<String, String> counts(StreamsBuilder builder, @Value("${spring.kafka.streams.application-id}") String id) {
    KStream<String, String> input = builder.stream(Pattern.compile(id + "-in-.*"), Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.as("counts")).toStream().mapValues(String::valueOf)
        .to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}
