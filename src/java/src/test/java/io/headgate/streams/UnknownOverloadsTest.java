package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.metrics.Metrics;
import org.junit.jupiter.api.Test;

final class UnknownOverloadsTest extends RoutedClients {
  /** Overloads that a later Kafka could add to its network client. */
  interface Overloads {
    String send(Character argument);

    String poll(Character argument);

    String ready(Character argument);

    String isReady(Character argument);

    String pollDelayMs(Character argument);

    String hasInFlightRequests(Character argument);

    String inFlightRequestCount(Character argument);

    String close(Character argument);
  }

  @Test
  void passesThemToTheNetworkClientUnchanged() throws Throwable {
    KafkaClient client =
        (KafkaClient)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {KafkaClient.class, Overloads.class},
                (_, method, args) -> method.getName() + args[0]);
    Router ofConsumer =
        new ConsumerRouter(
            client,
            member,
            SERVERS,
            new OutageMonitor(member, SERVERS, new Metrics()),
            heartbeatTimer,
            coordinatorManager,
            () -> false,
            () -> {},
            TOPOLOGY_EPOCH,
            stores,
            null);
    for (Router each : List.of(ofConsumer, new ProducerRouter(client, member, SERVERS, true))) {
      for (Method method : Overloads.class.getMethods()) {
        assertEquals(method.getName() + "!", each.invoke(null, method, new Object[] {'!'}));
      }
    }
  }
}
