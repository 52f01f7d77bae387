import java.util.Map;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.streams.errors.ErrorHandlerContext;
import org.apache.kafka.streams.errors.ProductionExceptionHandler;

/** A production exception handler that drops each record that cannot be written. It needs Kafka 4.2. */
public final class SkipFailedRecords implements ProductionExceptionHandler {
    @Override public Response handleError(ErrorHandlerContext context, ProducerRecord<byte[], byte[]> record, Exception exception) {
        return Response.resume();
    }

    @Override public void configure(Map<String, ?> configs) { }
}
