package io.headgate.streams.stores;

import java.lang.reflect.Field;
import java.lang.reflect.GenericArrayType;
import java.lang.reflect.InaccessibleObjectException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Proxy;
import java.lang.reflect.Type;
import java.lang.reflect.TypeVariable;
import java.lang.reflect.WildcardType;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.apache.kafka.streams.processor.StateStore;

/**
 * Finds out whether an application's own store is, wraps or extends one of Kafka's persistent ones.
 *
 * <p>A <em>layer</em> is an object that is a store. The next layer can be several <em>hops</em>
 * away: a Spring proxy reaches its target through a handler, a proxy factory and a target source.
 * The search therefore follows all instance fields of the application's objects, breadth first. It
 * calls none of their methods, because the store is not initialized.
 *
 * <p>A store in a shared database refers to a client with thousands of objects, some of which may
 * be unreadable. That must not make the store look local, so the search is bounded, and only a part
 * of a layer can make the result {@link Result#UNINSPECTABLE}.
 */
final class LayerSearch {
  /** This reaches a store that an interceptor of a Spring proxy holds. */
  private static final int HOPS_MAX = 6;

  private static final int OBJECTS_MAX = 10_000;
  private static final int ELEMENTS_MAX = 100;

  enum Result {
    FOUND,
    /** A layer cannot be read, or has yet to get a store. */
    UNINSPECTABLE,
    ABSENT
  }

  /** An object, and its distance from the nearest layer. */
  private record Step(Object object, int hops) {
    boolean isPartOfLayer() {
      return hops == 0
          || hops == 1 && (object instanceof InvocationHandler || isJdks(object.getClass()));
    }
  }

  private final Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());
  private final Deque<Step> steps = new ArrayDeque<>();
  private boolean isFound;
  private boolean isUninspectable;

  private LayerSearch() {}

  static Result of(StateStore store) {
    LayerSearch search = new LayerSearch();
    search.add(store, 0);
    for (int count = 0; count < OBJECTS_MAX && !search.steps.isEmpty(); count++) {
      search.visit(search.steps.remove());
      if (search.isFound) {
        return Result.FOUND;
      }
    }
    return search.isUninspectable ? Result.UNINSPECTABLE : Result.ABSENT;
  }

  /** A layer comes first, so that no helper of an outer layer can use up the search. */
  private void add(Object object, int hops) {
    if (object instanceof StateStore) {
      if (seen.add(object)) {
        steps.addFirst(new Step(object, 0));
      }
    } else if (object != null && hops <= HOPS_MAX && seen.add(object)) {
      steps.addLast(new Step(object, hops));
    }
  }

  private void visit(Step step) {
    attempt(step, () -> contentsOf(step.object).forEach(each -> add(each, step.hops + 1)));
    for (Class<?> type = step.object.getClass(); !isJdks(type); type = type.getSuperclass()) {
      Class<?> owner = type;
      attempt(step, () -> visitFields(step, owner));
    }
  }

  /** A class that names an absent dependency in a field causes a {@link LinkageError}. */
  private void attempt(Step step, Runnable inspection) {
    try {
      inspection.run();
    } catch (RuntimeException | LinkageError _) {
      isUninspectable |= step.isPartOfLayer();
    }
  }

  private void visitFields(Step step, Class<?> owner) {
    for (Field field : owner.getDeclaredFields()) {
      if (!Modifier.isStatic(field.getModifiers()) && !field.getType().isPrimitive()) {
        attempt(step, () -> follow(step, field));
      }
    }
  }

  private void follow(Step step, Field field) {
    Object value = read(field, step.object);
    if (!StoreLayers.isKafkas(field.getDeclaringClass())) {
      add(value, step.hops + 1);
      isUninspectable |= step.hops <= 1 && namesStore(field.getGenericType()) && !hasStore(value);
    } else if (value instanceof StateStore) {
      add(value, 0);
    } else {
      // Kafka's adapters claim to be persistent whatever they wrap, so only the database counts.
      isFound |= StoreLayers.isDatabaseClass(field.getType()) || StoreLayers.isSegments(value);
    }
  }

  private static Object read(Field field, Object owner) {
    try {
      field.setAccessible(true);
      return field.get(owner);
    } catch (IllegalAccessException e) {
      throw new InaccessibleObjectException(e.getMessage());
    }
  }

  private static boolean hasStore(Object value) {
    return value instanceof StateStore
        || value != null && contentsOf(value).stream().anyMatch(StateStore.class::isInstance);
  }

  /** Whether a field of this type can hold or supply a store that is not known to be in memory. */
  private static boolean namesStore(Type type) {
    return switch (type) {
      case Class<?> raw -> raw.isArray() ? namesStore(raw.getComponentType()) : mayBeOnDisk(raw);
      case GenericArrayType array -> namesStore(array.getGenericComponentType());
      case ParameterizedType generic ->
          namesStore(generic.getRawType())
              || Arrays.stream(generic.getActualTypeArguments()).anyMatch(LayerSearch::namesStore);
      case WildcardType wildcard -> namesStore(wildcard.getUpperBounds()[0]);
      // The arguments of a bound can name the variable again.
      case TypeVariable<?> variable ->
          Arrays.stream(variable.getBounds())
              .map(bound -> bound instanceof ParameterizedType p ? p.getRawType() : bound)
              .anyMatch(LayerSearch::namesStore);
      default -> false;
    };
  }

  private static boolean mayBeOnDisk(Class<?> type) {
    boolean isInMemory = StoreLayers.isKafkas(type) && type.getSimpleName().contains("Memory");
    return StateStore.class.isAssignableFrom(type) && !isInMemory;
  }

  /** Returns what an object of the JDK holds, whose fields are closed to reflection. */
  private static List<?> contentsOf(Object object) {
    Stream<?> contents =
        switch (object) {
          case Object[] array -> Arrays.stream(array);
          case Proxy proxy -> Stream.of(Proxy.getInvocationHandler(proxy));
          case AtomicReference<?> reference -> Stream.ofNullable(reference.get());
          case Optional<?> optional -> optional.stream();
          case Collection<?> all when isJdks(all.getClass()) -> all.stream();
          case Map<?, ?> map when isJdks(map.getClass()) -> map.values().stream();
          default -> Stream.empty();
        };
    return contents.limit(ELEMENTS_MAX).toList();
  }

  private static boolean isJdks(Class<?> type) {
    ClassLoader loader = type.getClassLoader();
    return loader == null || loader == ClassLoader.getPlatformClassLoader();
  }
}
