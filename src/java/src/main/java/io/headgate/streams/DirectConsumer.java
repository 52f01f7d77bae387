package io.headgate.streams;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.internals.AsyncKafkaConsumer;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData;
import org.apache.kafka.common.utils.Timer;
import org.apache.kafka.streams.internals.ConsumerWrapper;

/**
 * Sends the group requests of a stream thread's main consumer to Headgate. Kafka Streams installs
 * it before the consumer subscribes, so that no heartbeat can reach a broker.
 */
public final class DirectConsumer extends ConsumerWrapper {
  private final AtomicBoolean isUnsubscribing = new AtomicBoolean();

  /** Kafka Streams creates the wrapper that {@code __internal.consumer.wrapper__} names. */
  public DirectConsumer() {}

  @Override
  public void wrapConsumer(
      AsyncKafkaConsumer<byte[], byte[]> consumer,
      Map<String, Object> config,
      Optional<StreamsRebalanceData> rebalanceData) {
    super.wrapConsumer(consumer, config, rebalanceData);
    try {
      String clientId = String.valueOf(config.get(ConsumerConfig.CLIENT_ID_CONFIG));
      Member member = DirectClientSupplier.takeMember(clientId.replaceFirst("-consumer$", ""));
      List<InetSocketAddress> servers =
          DirectConfig.parseServers(config.get(Headgate.BOOTSTRAP_SERVERS_CONFIG));
      String groupId = String.valueOf(config.get(ConsumerConfig.GROUP_ID_CONFIG));
      OutageMonitor monitor = new OutageMonitor(member, servers, consumer.metricsRegistry());
      Timer timer = KafkaInternals.heartbeatTimer(consumer);
      KafkaInternals.route(
          consumer,
          client -> {
            member.attach(groupId, client::wakeup);
            return new ConsumerRouter(
                client, member, servers, monitor, timer, isUnsubscribing::get);
          });
    } catch (RuntimeException e) {
      consumer.close();
      throw e;
    }
  }

  @Override
  public void unsubscribe() {
    isUnsubscribing.set(true);
    try {
      super.unsubscribe();
    } finally {
      isUnsubscribing.set(false);
    }
  }
}
