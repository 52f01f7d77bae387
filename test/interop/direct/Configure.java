import io.headgate.streams.Headgate;
import java.util.Properties;

/** Runs the library's check of Kafka, which connects to nothing. */
public final class Configure {
    public static void main(String[] args) {
        Headgate.configure(new Properties(), "127.0.0.1:1");
    }
}
