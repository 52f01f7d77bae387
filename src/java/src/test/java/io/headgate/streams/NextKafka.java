package io.headgate.streams;

import java.nio.file.Files;
import java.nio.file.Path;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtField;
import javassist.CtNewConstructor;
import javassist.CtNewMethod;

/**
 * Writes the files that make the Kafka on the class path a release 4.5.0 with the change of
 * KIP-1313: a request's only constructor takes a client instance id as the fifth of nine arguments.
 * The network client also refuses to send a request that has lost that id.
 *
 * <p>A scenario in test/interop/direct/ runs this file alone, so it uses no other class of the
 * tests.
 */
final class NextKafka {
  private NextKafka() {}

  /** The argument is a folder, which must then precede Kafka's jars on a class path. */
  public static void main(String[] args) throws Exception {
    ClassPool pool = new ClassPool(true);
    pool.importPackage("org.apache.kafka.clients");
    pool.importPackage("org.apache.kafka.common");

    CtClass request = pool.get("org.apache.kafka.clients.ClientRequest");
    request.removeConstructor(request.getConstructors()[0]);
    request.addField(CtField.make("private final Uuid clientInstanceId;", request));
    request.addConstructor(
        CtNewConstructor.make(
            "public ClientRequest(String a, org.apache.kafka.common.requests.AbstractRequest$Builder"
                + " b, int c, String d, Uuid e, long f, boolean g, int h, RequestCompletionHandler"
                + " i) { destination = a; requestBuilder = b; correlationId = c; clientId = d;"
                + " clientInstanceId = e; createdTimeMs = f; expectResponse = g;"
                + " requestTimeoutMs = h; callback = i; }",
            request));
    request.addMethod(
        CtNewMethod.make("boolean isOf(Uuid id) { return id.equals(clientInstanceId); }", request));
    request.writeFile(args[0]);

    CtClass client = pool.get("org.apache.kafka.clients.NetworkClient");
    client.addField(CtField.make("private final Uuid instanceId = Uuid.randomUuid();", client));
    for (var method : client.getDeclaredMethods("newClientRequest")) {
      if (method.getParameterTypes().length == 6) {
        method.setBody(
            "return new ClientRequest($1, $2, nextCorrelationId(), clientId, instanceId, $3, $4,"
                + " $5, $6);");
      }
    }
    client
        .getDeclaredMethod("send")
        .insertBefore(
            "if (!$1.isOf(instanceId)) throw new IllegalStateException(\"Another instance id\");");
    client.writeFile(args[0]);

    Path folder = Files.createDirectories(Path.of(args[0], "kafka"));
    Files.writeString(folder.resolve("kafka-version.properties"), "version=4.5.0");
  }
}
