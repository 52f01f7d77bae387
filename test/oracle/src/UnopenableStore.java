import java.util.Map;
import org.apache.kafka.streams.state.RocksDBConfigSetter;
import org.rocksdb.Options;

/** A rocksdb.config.setter with which no store opens, as on a full or read-only disk. */
public final class UnopenableStore implements RocksDBConfigSetter {
    @Override public void setConfig(String store, Options options, Map<String, Object> configs) {
        throw new IllegalStateException("Cannot open the store " + store);
    }

    @Override public void close(String store, Options options) { }
}
