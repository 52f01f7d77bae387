package io.headgate.streams;

import java.util.Collections;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.MetadataRequest;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether the Headgate on one new connection serves the brokers' cluster. A gateway for
 * another cluster would assign tasks that other members run, and commit their offsets there.
 *
 * <p>The check uses only Metadata, which needs no right on the group. It asks a broker first. If
 * the hash in Headgate's response to the probe differs, it asks Headgate too, because a proxy may
 * have rewritten the cluster id. If the proxy also hides the topic ids, nothing can be compared,
 * and the thread uses the first gateway that lists one of its source topics.
 */
final class ClusterCheck {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final int REQUEST_TIMEOUT_MS = 30_000;
  private static final int PRINTED_ID_LENGTH_MAX = 200;

  private final KafkaClient client;
  private final Member member;
  private final Node node;
  private final Server server;
  private Connection.Status status;
  private boolean isAsking;
  private MetadataResponseData brokers;

  ClusterCheck(KafkaClient client, Member member, Node node, Server server) {
    this.client = client;
    this.member = member;
    this.node = node;
    this.server = server;
    status = member.cluster.covers(server) ? Connection.Status.READY : Connection.Status.PENDING;
  }

  /** The connection to Headgate must be ready for a request. */
  Connection.Status poll(long nowMs) {
    if (status == Connection.Status.PENDING && !isAsking) {
      Node asked = brokers == null ? Connection.readyBroker(client, nowMs) : node;
      if (asked != null) {
        isAsking = true;
        MetadataRequest.Builder request =
            new MetadataRequest.Builder(member.cluster.sourceTopics(), false);
        client.send(
            client.newClientRequest(
                asked.idString(), request, nowMs, true, REQUEST_TIMEOUT_MS, this::answered),
            nowMs);
      }
    }
    return status;
  }

  private void answered(ClientResponse response) {
    isAsking = false;
    MetadataResponseData metadata =
        response.hasResponse() ? (MetadataResponseData) response.responseBody().data() : null;
    if (metadata == null || metadata.errorCode() != Errors.NONE.code()) {
      status = Connection.Status.FAILED;
    } else if (brokers == null) {
      brokers = metadata;
      if (!server.servesAnotherCluster(brokers.clusterId())) {
        pass();
      }
    } else {
      compareWithBrokers(metadata);
    }
  }

  private void compareWithBrokers(MetadataResponseData metadata) {
    if (brokers.clusterId().equals(metadata.clusterId())
        || !Collections.disjoint(topicIds(brokers), topicIds(metadata))) {
      pass();
    } else if (topicIds(brokers).isEmpty()
        && !Collections.disjoint(topicNames(brokers), topicNames(metadata))
        && member.cluster.acceptUnverified(server, brokers.clusterId())) {
      passUnverified(metadata.clusterId());
    } else {
      refuse(metadata.clusterId());
    }
  }

  private void pass() {
    boolean isAccepted = member.cluster.accept(server, brokers.clusterId());
    status = isAccepted ? Connection.Status.READY : Connection.Status.FAILED;
  }

  private void passUnverified(String gatewaysClusterId) {
    status = Connection.Status.READY;
    warn(
        String.format(
            "Cannot verify that the Headgate in %s serves the brokers' cluster. It names the cluster"
                + " \"%s\", while bootstrap.servers leads to \"%s\" and returns no topic ids, as some"
                + " proxies do. This thread uses that Headgate. If the clusters differ, tasks can run"
                + " twice: correct the addresses, and restart the application.",
            Headgate.BOOTSTRAP_SERVERS_CONFIG,
            printable(gatewaysClusterId),
            printable(brokers.clusterId())));
  }

  private void refuse(String gatewaysClusterId) {
    status = Connection.Status.FAILED;
    warn(
        String.format(
            "The Headgate in %s is a gateway for another cluster, \"%s\", while bootstrap.servers"
                + " leads to \"%s\". This thread waits for the right gateway. Correct one of the"
                + " two, or Headgate's --upstream. If a proxy rewrites the cluster id, a source"
                + " topic must exist, and the application must be allowed to describe it.",
            Headgate.BOOTSTRAP_SERVERS_CONFIG,
            printable(gatewaysClusterId),
            printable(brokers.clusterId())));
  }

  private void warn(String warning) {
    if (member.cluster.report(warning)) {
      LOG.warn("[{}] {}", member.threadName(), warning);
    }
  }

  /** Returns the topics that exist and may be described. */
  private static Set<String> topicNames(MetadataResponseData metadata) {
    return metadata.topics().stream()
        .filter(topic -> topic.errorCode() == Errors.NONE.code())
        .map(MetadataResponseTopic::name)
        .collect(Collectors.toSet());
  }

  /** A topic that is missing or may not be described has the id zero. */
  private static Set<Uuid> topicIds(MetadataResponseData metadata) {
    return metadata.topics().stream()
        .map(MetadataResponseTopic::topicId)
        .filter(id -> !id.equals(Uuid.ZERO_UUID))
        .collect(Collectors.toSet());
  }

  /** A cluster id can be any text. */
  private static String printable(String clusterId) {
    String line = String.valueOf(clusterId).replaceAll("[\\p{C}\\p{Zl}\\p{Zp}]", " ");
    return line.length() <= PRINTED_ID_LENGTH_MAX
        ? line
        : line.substring(0, PRINTED_ID_LENGTH_MAX) + "...";
  }
}
