package io.headgate.streams;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.Topology;

/**
 * What a stream thread has learned from its {@link ClusterCheck}s. The network threads of its
 * consumer and its producer share this object.
 */
final class KnownCluster {
  private static final int REPORTED_MAX = 16;

  /** The warnings of the current outage. Several addresses can each have their own. */
  private final Set<String> reported = new HashSet<>();

  /** Null unless the topology has source patterns. */
  private volatile PatternMatches matches;

  private List<String> sourceTopics = List.of();

  /** The Headgate that has passed the latest check, or null. */
  private Server headgate;

  /** The cluster id that the brokers named in that check. */
  private String clusterId;

  private boolean hasFoundGateway;

  synchronized void setTopology(Topology topology) {
    sourceTopics =
        topology.subtopologies().stream()
            .flatMap(subtopology -> subtopology.sourceTopics().stream())
            .toList();
  }

  void setMatches(PatternMatches matches) {
    this.matches = matches;
  }

  /** Includes the matches, because a topology may name no topic. */
  synchronized List<String> sourceTopics() {
    return matches == null || matches.latest() == null
        ? sourceTopics
        : Stream.concat(sourceTopics.stream(), matches.latest().topics().stream()).toList();
  }

  /** Returns the request that the network client is to send instead of this one. */
  ClientRequest adapt(ClientRequest request) {
    return matches == null ? request : PatternCommits.forgivingDeletions(request, matches);
  }

  synchronized boolean hasFoundHeadgate() {
    return headgate != null;
  }

  synchronized boolean hasFoundGateway() {
    return hasFoundGateway;
  }

  /**
   * A standalone Headgate would end the thread. It is used only by a thread that has never found a
   * gateway for its cluster, which may have joined it.
   */
  synchronized boolean acceptsKindOf(Server server) {
    return hasFoundGateway ? server.kind() == Server.Kind.GATEWAY : server.isHeadgate();
  }

  /** Whether an earlier check holds for this server, so that reconnecting needs no broker. */
  synchronized boolean covers(Server server) {
    return headgate != null && server.kind() == headgate.kind() && server.agreesWith(headgate);
  }

  /** Returns false for a standalone Headgate if a gateway has passed its check meanwhile. */
  synchronized boolean accept(Server server, String brokersClusterId) {
    if (!acceptsKindOf(server)) {
      return false;
    }
    headgate = server;
    clusterId = brokersClusterId;
    hasFoundGateway = server.kind() == Server.Kind.GATEWAY;
    return true;
  }

  /**
   * Accepts a gateway whose cluster cannot be compared with the brokers', unless the thread has
   * found another gateway before. A concurrent check may just have accepted the same gateway.
   */
  synchronized boolean acceptUnverified(Server server, String brokersClusterId) {
    return hasFoundGateway ? covers(server) : accept(server, brokersClusterId);
  }

  /** Forgets the latest check if the brokers now name another cluster, and returns whether so. */
  synchronized boolean forgetUnless(String brokersClusterId) {
    if (headgate == null || brokersClusterId == null || brokersClusterId.equals(clusterId)) {
      return false;
    }
    headgate = null;
    return true;
  }

  /** Returns whether the warning is new, and so should be logged. */
  synchronized boolean report(String warning) {
    return reported.size() < REPORTED_MAX && reported.add(warning);
  }

  synchronized Set<String> reported() {
    return Set.copyOf(reported);
  }

  synchronized void outageEnded() {
    reported.clear();
  }
}
