package io.headgate.streams.stores;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.StateStoreContext;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.internals.InMemoryKeyValueStore;
import org.apache.kafka.streams.state.internals.RocksDBStore;
import org.apache.kafka.streams.state.internals.WrappedStateStore;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/** Surveys the store "rows" in each form that an application can give it. */
final class StoreSurveyTest {
  private static final String NAME = "rows";
  private static final Duration DAY = Duration.ofDays(1);

  /** Each of these keeps its rows in one of Kafka's persistent stores. */
  private static Map<String, Supplier<StateStore>> localStores() {
    Map<String, Supplier<StateStore>> stores = new LinkedHashMap<>();
    stores.put("a layer around Kafka's layers", () -> new Layer(FakeInstance.store(NAME).build()));
    stores.put("a layer inside Kafka's layers", () -> insideKafkas(proxyOf(rocksDb())));
    stores.put("a superclass's field", () -> new Layer(rocksDb()) {});
    stores.put("a layer that denies being persistent", () -> denying(rocksDb()));
    stores.put("a subclass of RocksDBStore", () -> new RocksDBStore(NAME, "traced") {});
    stores.put("a subclass of WrappedStateStore", () -> new WrappedStateStore<>(rocksDb()) {});
    stores.put(
        "a window store",
        () -> new Layer(Stores.persistentWindowStore(NAME, DAY, DAY, false).get()));
    stores.put("a session store", () -> new Layer(Stores.persistentSessionStore(NAME, DAY).get()));
    stores.put(
        "a versioned store",
        () -> new Layer(Stores.persistentVersionedKeyValueStore(NAME, DAY).get()));
    stores.put("an Optional", () -> new Layer(Optional.of(rocksDb())));
    stores.put("an AtomicReference", () -> new Layer(new AtomicReference<>(rocksDb())));
    stores.put("a list", () -> new Layer(List.of(inMemory(), rocksDb())));
    stores.put("a map", () -> new Layer(Map.of("shard", rocksDb())));
    stores.put("an array", () -> new Layer(new Object[] {null, rocksDb()}));
    stores.put("a chain of helpers", () -> new Layer(behindHelpers(5, rocksDb())));
    stores.put(
        "twenty layers",
        () -> Stream.<StateStore>iterate(rocksDb(), Layer::new).skip(20).findFirst().orElseThrow());
    stores.put(
        "a large cache beside it",
        () -> new Layer(List.of(Stream.generate(Object::new).limit(50_000).toList(), rocksDb())));
    return stores;
  }

  /** Each of these keeps its rows in a shared database, or only in memory. */
  private static Map<String, Supplier<StateStore>> otherStores() {
    Map<String, Supplier<StateStore>> stores = new LinkedHashMap<>();
    stores.put("a database", () -> new Layer(List.of(Path.of("db"), Thread.currentThread())));
    stores.put("a cache in memory", () -> new Layer(inMemory()));
    stores.put("an LRU cache", () -> new Layer(Stores.lruMap(NAME, 10).get()));
    stores.put("Kafka's adapter around it", () -> insideKafkas(proxyOf(new Layer(inMemory()))));
    stores.put("a cache in memory that init() creates", LateCache::new);
    stores.put("a store in a static field", StaticNeighbour::new);
    stores.put("a client that cannot be inspected", () -> new Layer(withMissingType(Object.class)));
    stores.put("an application's own collection", () -> new Layer(new UntouchableList()));
    stores.put("a distant store", () -> new Layer(behindHelpers(20, rocksDb())));
    stores.put("a cycle", StoreSurveyTest::cycle);
    stores.put("a layer in memory that init() fills", () -> denying(new Late<>(null)));
    return stores;
  }

  private static Map<String, Supplier<StateStore>> uninspectableStores() {
    Map<String, Supplier<StateStore>> stores = new LinkedHashMap<>();
    stores.put("a field that init() fills", () -> new Late<>(null));
    stores.put("a reference that init() fills", LateReference::new);
    stores.put("a field of a missing type", () -> (StateStore) withMissingType(Layer.class));
    stores.put("a closed module", () -> new Layer(ClosedModule.subclassOf(Layer.class)));
    stores.put(
        "a collection that fails",
        () -> new Layer(Collections.unmodifiableList(new UntouchableList())));
    return stores;
  }

  @TestFactory
  Stream<DynamicTest> reportsALocalStoreWithoutAChangelog() {
    return expectEach(localStores(), false, "unlogged");
  }

  @TestFactory
  Stream<DynamicTest> reportsNoOtherStoreWithoutAChangelog() {
    return expectEach(otherStores(), false);
  }

  @TestFactory
  Stream<DynamicTest> protectsAStoreThatCannotBeInspected() {
    return expectEach(uninspectableStores(), false, "unlogged", "uninspectable");
  }

  @TestFactory
  Stream<DynamicTest> reportsEachOfThemAsCustomIfItHasAChangelog() {
    return Stream.of(localStores(), otherStores(), uninspectableStores())
        .flatMap(stores -> expectEach(stores, true, "custom"));
  }

  @Test
  void keepsAStaleTaskWhoseWipeWouldLoseAWrappedStore(@TempDir Path root) throws Exception {
    assertFalse(discardsStaleNeighbour(root, true, () -> denying(rocksDb())));
  }

  @Test
  void discardsTheStaleNeighbourOfAWrappedStoreUnderAtLeastOnce(@TempDir Path root)
      throws Exception {
    assertTrue(discardsStaleNeighbour(root, false, () -> new Layer(rocksDb())));
  }

  @Test
  void keepsTheStaleNeighbourOfAStoreThatCannotBeInspected(@TempDir Path root) throws Exception {
    assertFalse(discardsStaleNeighbour(root, false, LateReference::new));
  }

  /** Rejects the copy of a logged store in the same task. The store's own files must stay. */
  private static boolean discardsStaleNeighbour(
      Path root, boolean isExactlyOnce, Supplier<StateStore> store) throws Exception {
    FakeInstance instance =
        new FakeInstance(
            root, isExactlyOnce, FakeInstance.store("logged"), builderOf(NAME, store, false));
    instance.writeCopy(NAME, 0);
    instance.writeStampedCopy("logged", 0, 2 * Fixtures.DAY_MS);
    TopicPartition changelog = FakeInstance.changelogOf("logged", 0);
    Set<TopicPartition> all = Set.of(changelog);
    instance.copies.rejectGap(
        changelog, 100, instance.copies.lookUp.apply(all).results(all).join());
    instance.copies.maintain();
    assertTrue(Files.exists(instance.fileOf(NAME, 0)));
    return !Files.exists(instance.fileOf("logged", 0));
  }

  @Test
  void findsAStoreBesideAFieldThatIsStillEmpty() throws Exception {
    assertEquals(List.of("unlogged"), reportOf(() -> new Late<>(rocksDb()), false));
  }

  @Test
  void reportsKafkasOwnStoreOnlyIfItIsPersistentAndHasNoChangelog() throws Exception {
    assertEquals(List.of("unlogged"), reportOf(() -> insideKafkas(rocksDb()), false));
    assertEquals(List.of(), reportOf(() -> insideKafkas(rocksDb()), true));
    assertEquals(List.of(), reportOf(() -> insideKafkas(inMemory()), false));
  }

  private static Stream<DynamicTest> expectEach(
      Map<String, Supplier<StateStore>> stores, boolean isLogged, String... report) {
    return stores.entrySet().stream()
        .map(entry ->
            DynamicTest.dynamicTest(
                entry.getKey(),
                () ->
                    assertEquals(
                        List.of(report), reportOf(entry.getValue(), isLogged), entry.getKey())));
  }

  /** Returns the lists of the survey that name the store. */
  private static List<String> reportOf(Supplier<StateStore> store, boolean isLogged)
      throws Exception {
    StoreSurvey survey = Fixtures.survey(FakeInstance.topology(builderOf(NAME, store, isLogged)));
    Map<String, Set<String>> lists = new LinkedHashMap<>();
    lists.put("unlogged", survey.unlogged());
    lists.put("uninspectable", survey.uninspectable());
    lists.put("custom", survey.custom());
    return lists.keySet().stream().filter(list -> lists.get(list).contains(NAME)).toList();
  }

  /** Returns an application's own builder, which adds none of Kafka's layers. */
  private static StoreBuilder<?> builderOf(
      String name, Supplier<StateStore> store, boolean isLogged) {
    return proxy(
        StoreBuilder.class,
        (builder, method, _) ->
            switch (method.getName()) {
              case "name" -> name;
              case "build" -> store.get();
              case "loggingEnabled" -> isLogged;
              case "logConfig" -> Map.of();
              default -> builder;
            });
  }

  private static KeyValueStore<Bytes, byte[]> rocksDb() {
    return Stores.persistentKeyValueStore(NAME).get();
  }

  private static KeyValueStore<Bytes, byte[]> inMemory() {
    return Stores.inMemoryKeyValueStore(NAME).get();
  }

  /** Kafka's builder adds its metrics, its cache, and an adapter that claims to be persistent. */
  private static StateStore insideKafkas(KeyValueStore<Bytes, byte[]> store) {
    KeyValueBytesStoreSupplier supplier =
        proxy(
            KeyValueBytesStoreSupplier.class,
            (_, method, _) -> method.getName().equals("get") ? store : NAME);
    return Stores.timestampedKeyValueStoreBuilder(supplier, Serdes.String(), Serdes.String())
        .withCachingEnabled()
        .build();
  }

  /** The proxy's handler is a lambda that has captured the store. */
  @SuppressWarnings("unchecked")
  private static KeyValueStore<Bytes, byte[]> proxyOf(StateStore store) {
    return proxy(KeyValueStore.class, (_, method, args) -> method.invoke(store, args));
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  private static StateStore denying(Object content) {
    return new Layer(content) {
      @Override
      public boolean persistent() {
        return false;
      }
    };
  }

  private static Object behindHelpers(int count, Object content) {
    record Helper(Object next) {}
    return count == 0 ? content : new Helper(behindHelpers(count - 1, content));
  }

  private static StateStore cycle() {
    List<Object> content = new ArrayList<>();
    Layer layer = new Layer(content);
    content.add(layer);
    return layer;
  }

  /** Returns an instance of a subclass with a field from an optional dependency that is absent. */
  private static Object withMissingType(Class<?> parent) {
    byte[] file = ClosedModule.classFile("example.Incomplete", parent, "example.Missing");
    var loader =
        new ClassLoader(StoreSurveyTest.class.getClassLoader()) {
          Class<?> define() {
            return defineClass(null, file, 0, file.length);
          }
        };
    return ClosedModule.instantiate(loader.define());
  }

  /** An application's store that has one object, and keeps its rows somewhere. */
  public static class Layer implements StateStore {
    private final Object content;

    public Layer() {
      this(null);
    }

    Layer(Object content) {
      this.content = content;
    }

    @Override
    public String name() {
      return content instanceof StateStore store ? store.name() : NAME;
    }

    @Override
    public boolean persistent() {
      return true;
    }

    @Override
    public boolean isOpen() {
      return false;
    }

    @Override
    public void init(StateStoreContext context, StateStore root) {
      throw new AssertionError("The survey must not open a store.");
    }

    @SuppressWarnings({"deprecation", "removal"})
    @Override
    public void flush() {
      throw new AssertionError("The survey must not flush a store.");
    }

    @Override
    public void close() {
      throw new AssertionError("The survey must not close a store.");
    }
  }

  private static final class Late<S extends KeyValueStore<?, ?>> extends Layer {
    private S inner;

    Late(Object content) {
      super(content);
    }
  }

  private static final class LateReference extends Layer {
    private final AtomicReference<KeyValueStore<Bytes, byte[]>> inner = new AtomicReference<>();
  }

  private static final class LateCache extends Layer {
    private InMemoryKeyValueStore cache;
  }

  private static final class StaticNeighbour extends Layer {
    private static final StateStore OTHER = rocksDb();
  }

  /** Stands for a collection that would load its elements from a database. */
  private static final class UntouchableList extends AbstractList<Object> {
    @Override
    public Object get(int index) {
      throw new IllegalStateException("There is no connection yet.");
    }

    @Override
    public int size() {
      return 1;
    }
  }
}
