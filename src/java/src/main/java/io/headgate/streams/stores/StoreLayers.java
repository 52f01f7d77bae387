package io.headgate.streams.stores;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.processor.StateStore;

/**
 * Looks through the layers, adapters and segments in which Kafka wraps a store. Each has the next
 * in a field. The fields are found by their values, so their names do not matter. The walk stops at
 * an application's own layer, behind which only {@link LayerSearch} looks.
 */
final class StoreLayers {
  /** The prefix comes from a class, because a shaded jar can relocate the package. */
  private static final String KAFKA_PREFIX = KafkaStreams.class.getPackageName() + ".";

  /** A versioned store's layers also refer back, so each is visited once. */
  private final Set<Object> layers = Collections.newSetFromMap(new IdentityHashMap<>());

  private final List<Database> databases = new ArrayList<>();

  StoreLayers(StateStore store) {
    visit(store);
  }

  boolean areAllKafkas() {
    return layers.stream().map(Object::getClass).allMatch(StoreLayers::isKafkas);
  }

  /** Returns the RocksDB databases of an initialized store. Segments are in ascending order. */
  List<Database> databases() {
    return databases;
  }

  private void visit(Object layer) {
    if (layer == null || !layers.add(layer) || !isKafkas(layer.getClass())) {
      return;
    }
    for (Object value : fieldValues(layer)) {
      if (isLayer(value)) {
        visit(value);
      } else if (value instanceof Map<?, ?> segments && isSegments(layer)) {
        segments.values().stream().filter(StateStore.class::isInstance).forEach(this::visit);
      } else if (layer instanceof StateStore owner && isDatabase(value)) {
        databases.add(new Database(owner, value));
      }
    }
  }

  /** Returns what the accessors of a database's layer hold, which includes its column families. */
  static List<Object> accessorFields(StateStore layer) {
    return fieldValues(layer).stream()
        .filter(value -> value != null && isKafkas(value.getClass()))
        .filter(value -> value.getClass().getName().endsWith("Accessor"))
        .flatMap(accessor -> fieldValues(accessor).stream())
        .toList();
  }

  private static boolean isLayer(Object value) {
    return value instanceof StateStore || isSegments(value);
  }

  private static boolean isDatabase(Object value) {
    return value != null && isDatabaseClass(value.getClass());
  }

  static boolean isDatabaseClass(Class<?> type) {
    return type.getName().equals("org.rocksdb.RocksDB");
  }

  static boolean isKafkas(Class<?> type) {
    return type.getName().startsWith(KAFKA_PREFIX);
  }

  static boolean isSegments(Object object) {
    return object != null
        && isKafkas(object.getClass())
        && object.getClass().getName().contains("Segments");
  }

  private static List<Object> fieldValues(Object layer) {
    List<Object> values = new ArrayList<>();
    for (Class<?> type = layer.getClass(); type != Object.class; type = type.getSuperclass()) {
      for (Field field : type.getDeclaredFields()) {
        try {
          values.add(field.trySetAccessible() ? field.get(layer) : null);
        } catch (IllegalAccessException e) {
          throw new KafkaException("Direct mode cannot read " + field, e);
        }
      }
    }
    return values;
  }
}
