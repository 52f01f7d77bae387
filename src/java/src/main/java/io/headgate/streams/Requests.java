package io.headgate.streams;

import java.lang.reflect.Constructor;
import java.util.Collections;
import java.util.Set;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;

/** Inspects, copies and answers the requests of a network client. */
final class Requests {
  /**
   * The constructor that also takes a client instance id (KIP-1313). It is null up to Kafka 4.4.
   */
  static final Constructor<ClientRequest> CONSTRUCTOR_WITH_INSTANCE_ID = findConstructor();

  private Requests() {}

  private static Constructor<ClientRequest> findConstructor() {
    try {
      return ClientRequest.class.getConstructor(
          String.class,
          AbstractRequest.Builder.class,
          int.class,
          String.class,
          Uuid.class,
          long.class,
          boolean.class,
          int.class,
          RequestCompletionHandler.class);
    } catch (NoSuchMethodException _) {
      return null;
    }
  }

  /** Builds the latest version, because building an older one can erase fields of the request. */
  static AbstractRequest inspect(ClientRequest request) {
    return request.requestBuilder().build();
  }

  /** Keeps the correlation id, which a producer compares with that of the response. */
  static ClientRequest copy(
      ClientRequest request,
      String destination,
      AbstractRequest.Builder<?> builder,
      RequestCompletionHandler callback) {
    if (CONSTRUCTOR_WITH_INSTANCE_ID == null) {
      return new ClientRequest(
          destination,
          builder,
          request.correlationId(),
          header(request).clientId(),
          request.createdTimeMs(),
          request.expectResponse(),
          request.requestTimeoutMs(),
          callback);
    }
    try {
      return CONSTRUCTOR_WITH_INSTANCE_ID.newInstance(
          destination,
          builder,
          request.correlationId(),
          header(request).clientId(),
          KafkaInternals.clientInstanceId(request),
          request.createdTimeMs(),
          request.expectResponse(),
          request.requestTimeoutMs(),
          callback);
    } catch (ReflectiveOperationException e) {
      throw new KafkaException("Direct mode cannot copy a request.", e);
    }
  }

  /** Returns a copy that shows its response to the observer before the client sees it. */
  static ClientRequest observed(ClientRequest request, RequestCompletionHandler observer) {
    return copy(
        request,
        request.destination(),
        request.requestBuilder(),
        response -> {
          observer.onComplete(response);
          request.callback().onComplete(response);
        });
  }

  static boolean hasExpired(ClientRequest request, long nowMs) {
    return nowMs - request.createdTimeMs() > request.requestTimeoutMs();
  }

  /** Returns the response that a network client gives when it loses the connection. */
  static ClientResponse disconnect(ClientRequest request, long nowMs) {
    return response(request, null, true, nowMs);
  }

  static ClientResponse error(ClientRequest request, Errors error, long nowMs) {
    return response(request, inspect(request).getErrorResponse(0, error.exception()), nowMs);
  }

  /** Returns a response after which the client repeats the request, unless it has timed out. */
  static ClientResponse retryLater(ClientRequest request, long nowMs) {
    return error(request, Errors.COORDINATOR_LOAD_IN_PROGRESS, nowMs);
  }

  static ClientResponse response(ClientRequest request, AbstractResponse body, long nowMs) {
    return response(request, body, false, nowMs);
  }

  private static ClientResponse response(
      ClientRequest request, AbstractResponse body, boolean isDisconnect, long nowMs) {
    return new ClientResponse(
        header(request),
        request.callback(),
        request.destination(),
        request.createdTimeMs(),
        nowMs,
        isDisconnect,
        null,
        null,
        body);
  }

  static boolean hasError(ClientResponse response, Set<Errors> errors) {
    return response.hasResponse()
        && !Collections.disjoint(response.responseBody().errorCounts().keySet(), errors);
  }

  static boolean isSuccess(ClientResponse response) {
    return response.hasResponse()
        && response.responseBody().errorCounts().keySet().stream().allMatch(Errors.NONE::equals);
  }

  static boolean isRetriable(ClientResponse response) {
    return !response.hasResponse()
        || response.responseBody().errorCounts().keySet().stream()
            .anyMatch(error -> error.exception() instanceof RetriableException);
  }

  private static RequestHeader header(ClientRequest request) {
    return request.makeHeader(request.requestBuilder().latestAllowedVersion());
  }
}
