import java.io.IOException;
import java.io.UncheckedIOException;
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
import org.apache.kafka.streams.query.Position;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * A custom store for counts, with a file for each key. A folder that the instances share stands for a
 * shared database. All values have the same length, so a write replaces a value in place.
 */
final class FolderStore implements KeyValueStore<Bytes, byte[]> {
    private final String name;
    private final Position position = Position.emptyPosition();
    private Path folder;
    private volatile boolean isOpen;

    private FolderStore(String name, Path folder) {
        this.name = name;
        this.folder = folder;
    }

    /** @param sharedFolder null for a folder in the directory of each task */
    static KeyValueBytesStoreSupplier supplier(String name, Path sharedFolder) {
        return new KeyValueBytesStoreSupplier() {
            @Override public String name() { return name; }
            @Override public KeyValueStore<Bytes, byte[]> get() { return new FolderStore(name, sharedFolder); }
            @Override public String metricsScope() { return "folder"; }
        };
    }

    @Override public void init(StateStoreContext context, StateStore root) {
        if (folder == null) folder = context.stateDir().toPath().resolve(name);
        folder.toFile().mkdirs();
        context.register(root, (key, value) -> put(Bytes.wrap(key), value));
        isOpen = true;
    }

    /** Kafka 3.9 requires this method, but never calls it. */
    public void init(ProcessorContext context, StateStore root) { throw new UnsupportedOperationException(); }

    @Override public byte[] get(Bytes key) {
        try {
            return Files.readAllBytes(fileOf(key));
        } catch (NoSuchFileException e) {
            return null;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override public void put(Bytes key, byte[] value) {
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
    @Override public void close() { isOpen = false; }

    // A count needs none of these.
    @Override public byte[] putIfAbsent(Bytes key, byte[] value) { throw new UnsupportedOperationException(); }
    @Override public void putAll(List<KeyValue<Bytes, byte[]>> entries) { throw new UnsupportedOperationException(); }
    @Override public byte[] delete(Bytes key) { throw new UnsupportedOperationException(); }
    @Override public KeyValueIterator<Bytes, byte[]> range(Bytes from, Bytes to) { throw new UnsupportedOperationException(); }
    @Override public KeyValueIterator<Bytes, byte[]> all() { throw new UnsupportedOperationException(); }
    @Override public long approximateNumEntries() { throw new UnsupportedOperationException(); }
}
