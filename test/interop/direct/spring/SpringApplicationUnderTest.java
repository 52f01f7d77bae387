package example;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import java.time.Duration;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBooleanProperty;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.annotation.EnableKafkaStreams;
import org.springframework.kafka.config.StreamsBuilderFactoryBeanConfigurer;

/** Counts the keys of its input, and drains before it stops. The property "supplier" enables the bean of docs/frameworks.md, and "sigterm" its drain. */
@SpringBootApplication
@EnableKafkaStreams
public class SpringApplicationUnderTest {
  @Value("${spring.kafka.streams.application-id}")
  String applicationId;

  public static void main(String[] args) {
    SpringApplication.run(SpringApplicationUnderTest.class, args);
  }

  @Bean
  @ConditionalOnBooleanProperty("supplier")
  StreamsBuilderFactoryBeanConfigurer directMode(@Value("${sigterm:false}") boolean onSigterm, @Value("${DRAIN_SECONDS:20}") long drainSeconds) {
    if (onSigterm) Headgate.drainOnSigterm(Duration.ofSeconds(drainSeconds));
    return factory -> {
      factory.setClientSupplier(new DirectClientSupplier());
      factory.setLeaveGroupOnClose(true);
    };
  }

  @Autowired ApplicationContext context;

  @EventListener
  void drain(ContextClosedEvent event) {
    if (event.getApplicationContext() == context) Headgate.drain(applicationId, Duration.ofSeconds(100));
  }

  @Bean
  KStream<String, String> counts(StreamsBuilder builder) {
    KStream<String, String> input = builder.stream(applicationId + "-in", Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.as("counts")).toStream().mapValues(String::valueOf)
        .to(applicationId + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}
