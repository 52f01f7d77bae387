import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.processor.ProcessorContext;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.StateStoreContext;
import org.apache.kafka.streams.processor.internals.InternalProcessorContext;
import org.apache.kafka.streams.query.Position;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * A custom store for counts, with a file for each key. A folder that the instances share stands for a
 * shared database. All values have the same length, so a write replaces a value in place. One of
 * Kafka's stores can be a write-through cache in front of the folder.
 */
final class FolderStore implements KeyValueStore<Bytes, byte[]> {
    private final String name;
    private final Position position = Position.emptyPosition();
    private final KeyValueStore<Bytes, byte[]> cache;
    private Path folder;
    private volatile boolean isOpen;

    private FolderStore(String name, Path folder, KeyValueStore<Bytes, byte[]> cache) {
        this.cache = cache;
        this.name = name;
        this.folder = folder;
    }

    /** @param sharedFolder null for a folder in the directory of each task */
    static KeyValueBytesStoreSupplier supplier(String name, Path sharedFolder) {
        return supplier(name, sharedFolder, "");
    }

    /** @param cache "memory", "disk", or empty for none */
    static KeyValueBytesStoreSupplier supplier(String name, Path sharedFolder, String cache) {
        KeyValueBytesStoreSupplier caches = switch (cache) {
            case "" -> null;
            case "memory" -> Stores.inMemoryKeyValueStore(name);
            case "disk" -> Stores.persistentKeyValueStore(name);
            default -> throw new IllegalArgumentException("Unknown cache: " + cache);
        };
        return new KeyValueBytesStoreSupplier() {
            @Override public String name() { return name; }
            @Override public KeyValueStore<Bytes, byte[]> get() { return new FolderStore(name, sharedFolder, caches == null ? null : caches.get()); }
            @Override public String metricsScope() { return "folder"; }
        };
    }

    @Override public void init(StateStoreContext context, StateStore root) {
        if (folder == null) folder = context.stateDir().toPath().resolve(name);
        folder.toFile().mkdirs();
        // Only this store registers, so that a restoration writes through the cache to the folder.
        if (cache != null) cache.init((StateStoreContext) Proxy.newProxyInstance(FolderStore.class.getClassLoader(),
            new Class<?>[] {InternalProcessorContext.class},
            (proxy, method, args) -> method.getName().equals("register") ? null : method.invoke(context, args)), root);
        context.register(root, (key, value) -> put(Bytes.wrap(key), value));
        isOpen = true;
    }

    /** Kafka 3.9 requires this method, but never calls it. */
    public void init(ProcessorContext context, StateStore root) { throw new UnsupportedOperationException(); }

    @Override public byte[] get(Bytes key) {
        byte[] cached = cache == null ? null : cache.get(key);
        if (cached != null) return cached;
        try {
            return Files.readAllBytes(fileOf(key));
        } catch (NoSuchFileException e) {
            return null;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override public void put(Bytes key, byte[] value) {
        if (cache != null) cache.put(key, value);
        try {
            Files.write(fileOf(key), value, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Path fileOf(Bytes key) {
        return folder.resolve(key.toString());
    }

    @Override public String name() { return name; }
    @Override public boolean persistent() { return true; }
    @Override public boolean isOpen() { return isOpen; }
    @Override public Position getPosition() { return position; }
    @Override public void flush() { }

    @Override public void close() {
        if (cache != null) cache.close();
        isOpen = false;
    }

    // A count needs none of these.
    @Override public byte[] putIfAbsent(Bytes key, byte[] value) { throw new UnsupportedOperationException(); }
    @Override public void putAll(List<KeyValue<Bytes, byte[]>> entries) { throw new UnsupportedOperationException(); }
    @Override public byte[] delete(Bytes key) { throw new UnsupportedOperationException(); }
    @Override public KeyValueIterator<Bytes, byte[]> range(Bytes from, Bytes to) { throw new UnsupportedOperationException(); }
    @Override public KeyValueIterator<Bytes, byte[]> all() { throw new UnsupportedOperationException(); }
    @Override public long approximateNumEntries() { throw new UnsupportedOperationException(); }
}
