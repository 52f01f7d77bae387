package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Set;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.junit.jupiter.api.Test;

final class PatternMatchesTest extends PatternFixture {
  @Test
  void excludesKafkasTopicsAndThoseThatTheTopologyNames() {
    create("in", 1, "in-changelog", "__consumer_offsets", "other", "__consumer_in");
    advance(1_000);
    assertEquals(Set.of("in", "__consumer_in"), matches.latest().topics());
  }

  @Test
  void listsThreeTimesAMinuteAndEveryFiveSecondsWithoutAMatch() {
    advance(60_000);
    assertEquals(12, listings);
    create("in", 1);
    advance(5_000);
    listings = 0;
    advance(60_000);
    assertEquals(3, listings);
  }

  @Test
  void keepsItsMatchesAfterAFailedListing() {
    create("in", 1);
    advance(30_000);
    sizes.clear();
    isListingDown = true;
    advance(60_000);
    assertEquals(Set.of("in"), matches.latest().topics());
  }

  @Test
  void believesNoDeletionOfATopicThatABrokerMayNotKnowYet() {
    create("in", 1);
    advance(1_000);
    sizes.clear();
    nowMs += 5_000;
    matches.refresh(PatternMatches.URGENT_MS);
    assertFalse(matches.wasDeleted("in"));
    advance(21_000);
    assertTrue(matches.wasDeleted("in"));
    assertEquals(Set.of(), matches.latest().topics());
  }

  @Test
  void forgivesACommitOnlyOnceAListingLacksItsTopic() {
    create("in", 1);
    advance(15_000);
    assertEquals(Set.of(Errors.UNKNOWN_TOPIC_OR_PARTITION), resultOf(RoutedClients.commit(1)));
    assertEquals(Set.of(Errors.UNKNOWN_TOPIC_OR_PARTITION), resultOf(RoutedClients.txnCommit(1)));
    sizes.clear();
    nowMs += PatternMatches.URGENT_MS;
    assertEquals(Set.of(Errors.NONE), resultOf(RoutedClients.commit(1)));
    assertEquals(Set.of(Errors.NONE), resultOf(RoutedClients.txnCommit(1)));
  }

  @Test
  void forgivesNoCommitForATopicThatHasJustBeenCreatedAgain() {
    create("in", 1);
    advance(15_000);
    sizes.clear();
    advance(20_000);
    create("in", 1);
    nowMs += PatternMatches.URGENT_MS;
    assertEquals(Set.of(Errors.UNKNOWN_TOPIC_OR_PARTITION), resultOf(RoutedClients.txnCommit(1)));
  }

  @Test
  void givesTheCheckOfTheClusterItsMatches() {
    create("in", 1);
    advance(1_000);
    KnownCluster cluster = new KnownCluster();
    cluster.setMatches(matches);
    assertEquals(Set.of("in"), Set.copyOf(cluster.sourceTopics()));
  }

  private Set<Errors> resultOf(AbstractRequest.Builder<?> commit) {
    ClientRequest request = PatternCommits.forgivingDeletions(request(commit, _ -> {}), matches);
    var response = Requests.error(request, Errors.UNKNOWN_TOPIC_OR_PARTITION, nowMs);
    response.onComplete();
    return response.responseBody().errorCounts().keySet();
  }
}
