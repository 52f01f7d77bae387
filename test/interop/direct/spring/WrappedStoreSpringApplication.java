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
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.TimestampedBytesStore;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.interceptor.SimpleTraceInterceptor;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.EnableKafkaStreams;
import org.springframework.kafka.config.StreamsBuilderFactoryBeanConfigurer;

/**
 * Counts the keys of its input in a store without a changelog, behind a proxy of Spring AOP. It uses
 * the classic protocol, or with the profile "direct" the beans of docs/frameworks.md.
 */
@SpringBootApplication
@EnableKafkaStreams
public class WrappedStoreSpringApplication {
  public static void main(String[] args) {
    SpringApplication.run(WrappedStoreSpringApplication.class, args);
  }

  @Configuration
  @Profile("direct")
  static class DirectMode {
    // Include the block of docs/frameworks.md with "leaveOnClose()".

    // Include the block of docs/frameworks.md with "directMode(".
  }

  private record AdvisedSupplier(String name, String metricsScope) implements KeyValueBytesStoreSupplier {
    @Override
    @SuppressWarnings("unchecked")
    public KeyValueStore<Bytes, byte[]> get() {
      ProxyFactory factory = new ProxyFactory(Stores.persistentTimestampedKeyValueStore(name).get());
      factory.setInterfaces(KeyValueStore.class, TimestampedBytesStore.class);
      factory.addAdvice(new SimpleTraceInterceptor());
      return (KeyValueStore<Bytes, byte[]>) factory.getProxy();
    }
  }

  @Bean
  KStream<String, String> counts(StreamsBuilder builder, @Value("${spring.kafka.streams.application-id}") String id) {
    KStream<String, String> input = builder.stream(id + "-in", Consumed.with(Serdes.String(), Serdes.String()));
    input.groupByKey().count(Materialized.<String, Long>as(new AdvisedSupplier("counts", "traced")).withLoggingDisabled())
        .toStream().mapValues(String::valueOf).to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    return input;
  }
}
