package io.headgate.streams;

import java.util.List;
import org.apache.kafka.common.protocol.types.RawTaggedField;

/** The tagged fields that direct mode adds to Kafka's messages. See docs/internals/formats.md. */
final class Tags {
  /** In a heartbeat's response with active tasks: the first added partition of each input. */
  static final int ADDED_PARTITIONS = 9_995;

  /** In a heartbeat's response: the names in {@code streams.movable.stores}, if it has any. */
  static final int MOVABLE_STORES = 9_996;

  /** In a heartbeat: the application's records pass through a gateway. */
  static final int THROUGH_GATEWAY = 9_997;

  /** In a heartbeat: the member holds an identity. */
  static final int HOLDS_IDENTITY = 9_998;

  /** In a heartbeat: the process asks to be drained. In its response: the result. */
  static final int DRAIN = 9_999;

  /** Marks a request of this library, and carries Headgate's addition to the response. */
  static final int DIRECT_MODE = 10_000;

  private Tags() {}

  /** Headgate recognizes the fields of a request only if each is one byte with the value 1. */
  static RawTaggedField flag(int tag) {
    return new RawTaggedField(tag, new byte[] {1});
  }

  /** Returns null if the field is absent. */
  static byte[] find(List<RawTaggedField> fields, int tag) {
    for (RawTaggedField field : fields) {
      if (field.tag() == tag) {
        return field.data();
      }
    }
    return null;
  }
}
