package io.headgate.streams.stores;

import java.nio.ByteBuffer;

/** Sees what a consumer has fetched, on the consumer's thread and before its poll returns. */
public interface FetchListener {
  /**
   * Says whether a check is under way.
   *
   * @return false if the batches are of no interest
   */
  boolean isListening();

  /**
   * Receives the record batches of one partition, of which the last may be incomplete.
   *
   * @param topic the topic's name, or its id if the response has no names
   * @param partition the partition's number
   * @param batches the bytes, which must not be changed
   */
  void fetched(String topic, int partition, ByteBuffer batches);
}
