package io.headgate.streams;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.function.BiFunction;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtField;
import javassist.CtNewMethod;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each test starts the library beside an altered Kafka, in a class loader of its own. */
final class LinkageCheckTest {
  private static final String OVERRIDE = "headgate.check.kafka.version";

  /** Its files replace those of the class path. */
  @TempDir private Path overlay;

  private final Properties properties = new Properties();

  /** Changes the content of a class file, given with its path. Null removes the file. */
  private BiFunction<String, String, String> alteration = (_, content) -> content;

  private boolean hidesClassFiles;

  @BeforeEach
  void useALaterRelease() throws IOException {
    setVersion("4.5.0");
    Files.writeString(
        overlay.resolve("simplelogger.properties"),
        "org.slf4j.simpleLogger.defaultLogLevel=off\norg.slf4j.simpleLogger.log.io.headgate=warn");
  }

  @Test
  void startsALaterReleaseWithOneWarning() throws Exception {
    List<String> log = run(CreateApplication.class);
    assertEquals(1, log.size(), log.toString());
    assertTrue(log.getFirst().contains("untested with Kafka Streams 4.5.0"), log.getFirst());
  }

  @Test
  void doesNotWarnOfATestedReleaseOrWithTheOverride() throws Exception {
    setVersion("4.4.7");
    assertEquals(List.of(), run(Configure.class));
    setVersion("4.5.0");
    properties.put(OVERRIDE, "false");
    assertEquals(List.of(), run(Configure.class));
  }

  @Test
  void keepsTheClientInstanceIdWithTheConstructorOfNineArguments() throws Exception {
    NextKafka.main(new String[] {overlay.toString()});
    run(CopyRequest.class);
    rename("clientInstanceId");
    assertStops(Configure.class, "ClientRequest.clientInstanceId of type Uuid");
  }

  @Test
  void namesAConstructorThatHasNeitherForm() throws Exception {
    CtClass request = new ClassPool(true).get(ClientRequest.class.getName());
    request.getConstructors()[0].addParameter(CtClass.intType);
    request.writeFile(overlay.toString());
    assertStops(Configure.class, "ClientRequest.<init>(String, Builder, int, String, long,");
  }

  @ParameterizedTest
  @CsvSource({
    "readOnlyActiveTasks, StreamThread.readOnlyActiveTasks()",
    "__internal.consumer.wrapper__, the config __internal.consumer.wrapper__",
    "heartbeatTimer, .heartbeatTimer",
  })
  void stopsAtStartupDespiteTheOverride(String name, String expected) {
    properties.put(OVERRIDE, "false");
    rename(name);
    assertStops(CreateApplication.class, expected);
  }

  @ParameterizedTest
  @CsvSource({
    "__reference.container.instance__, the config __reference.container.instance__",
    "topologyMetadata, TaskManager.topologyMetadata",
    "stateDirectory, TaskManager.stateDirectory",
    "changelogReader, TaskManager.changelogReader",
    "stateDir, StateDirectory.stateDir",
    "lockedTasksToOwner, StateDirectory.lockedTasksToOwner",
    "adminClient, StoreChangelogReader.adminClient",
    "restoreConsumer, StoreChangelogReader.restoreConsumer",
    "changelogs, StoreChangelogReader.changelogs",
    "stateManager, ChangelogMetadata.stateManager",
    "streamsMetrics, StreamThread.streamsMetrics",
    "changelogOffsets, ProcessorStateManager.changelogOffsets()",
    "handleCorruption, TaskManager.handleCorruption(Set)",
    "delegate, KafkaConsumer.delegate",
    "records, PartitionData.records",
    "buffer, MemoryRecords.buffer",
  })
  void namesWhatTheGuardOfStoresLacks(String name, String expected) {
    rename(name);
    assertStops(Configure.class, expected);
  }

  @Test
  void namesEverythingThatATestedReleaseLacks() throws IOException {
    setVersion("4.4.7");
    rename("pollDelayMs", "handleServerDisconnect", "PRODUCER_FENCED", "commitTimeMs");
    assertStops(
        Configure.class,
        "cannot run with Kafka 4.4.7",
        "KafkaClient.pollDelayMs(Node, long)",
        "MetadataUpdater.handleServerDisconnect(long, String, Optional)",
        "Errors.PRODUCER_FENCED",
        "StreamThread.commitTimeMs of type long");
  }

  @ParameterizedTest
  @CsvSource({"CoordinatorRequestManager", "ConsumerWrapper", "StreamTask"})
  void namesAClassThatHasMoved(String name) {
    alteration = (path, content) -> path.endsWith("/" + name + ".class") ? null : content;
    assertStops(Configure.class, "cannot run with Kafka 4.5.0", name);
  }

  @Test
  void namesANewAbstractMethodAndAFieldOfAnotherType() throws Exception {
    ClassPool pool = new ClassPool(true);
    CtClass wrapper = pool.get("org.apache.kafka.streams.internals.ConsumerWrapper");
    wrapper.addMethod(CtNewMethod.make("public abstract void added();", wrapper));
    wrapper.writeFile(overlay.toString());
    CtClass thread = pool.get("org.apache.kafka.streams.processor.internals.StreamThread");
    thread.removeField(thread.getField("lastCommitMs"));
    thread.addField(CtField.make("private int lastCommitMs;", thread));
    thread.writeFile(overlay.toString());
    assertStops(Configure.class, "ConsumerWrapper.added", "StreamThread.lastCommitMs of type long");
  }

  @ParameterizedTest
  @CsvSource({
    "nodeToSourcePatterns, InternalTopologyBuilder.nodeToSourcePatterns",
    "updateSourceTopics, ProcessorTopology.updateSourceTopics(Map)",
  })
  void needsTheNamesForPatternsOnlyToAllowThem(String name, String expected) throws Exception {
    rename(name);
    assertEquals(1, run(CreateApplication.class).size());
    assertStops(AllowPatterns.class, "Source patterns cannot run with Kafka 4.5.0", expected);
  }

  @Test
  void needsNoOptionalDependency() throws Exception {
    String optional = "(org/rocksdb|com/fasterxml|com/github/luben|net/jpountz|org/xerial)/.*";
    alteration = (path, content) -> path.matches(optional) ? null : content;
    assertEquals(1, run(Configure.class).size());
  }

  @Test
  void decidesByTheReleaseAloneIfItCannotReadItsClasses() throws Exception {
    hidesClassFiles = true;
    assertStops(Configure.class, "cannot read its own class files", OVERRIDE + "=false");
    setVersion("4.4.7");
    assertEquals(List.of(), run(Configure.class));
    setVersion("4.5.0");
    properties.put(OVERRIDE, "false");
    assertEquals(List.of(), run(Configure.class));
  }

  private void setVersion(String version) throws IOException {
    Path folder = Files.createDirectories(overlay.resolve("kafka"));
    Files.writeString(folder.resolve("kafka-version.properties"), "version=" + version);
  }

  /** Renames these throughout Kafka. Each new name has the same length, so no offset changes. */
  private void rename(String... names) {
    alteration =
        (path, content) -> {
          String renamed = content;
          for (String name : path.startsWith("org/apache/kafka/") ? names : new String[0]) {
            renamed = renamed.replace(name, "X" + name.substring(1));
          }
          return renamed;
        };
  }

  private void assertStops(Class<? extends Start> start, String... expected) {
    StringBuilder messages = new StringBuilder();
    for (Throwable e = assertThrows(RuntimeException.class, () -> run(start));
        e != null;
        e = e.getCause()) {
      messages.append(e.getMessage()).append('\n');
    }
    for (String text : expected) {
      assertTrue(messages.toString().contains(text), messages.toString());
    }
  }

  /** Returns the library's warnings. */
  private List<String> run(Class<? extends Start> start) throws Exception {
    List<URL> urls = new ArrayList<>(List.of(overlay.toUri().toURL()));
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      urls.add(Path.of(entry).toUri().toURL());
    }
    PrintStream standardError = System.err;
    ClassLoader context = Thread.currentThread().getContextClassLoader();
    ByteArrayOutputStream log = new ByteArrayOutputStream();
    try (URLClassLoader loader = new AlteringLoader(urls);
        ServerSocket broker = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      new Thread(() -> hangUp(broker)).start();
      System.setErr(new PrintStream(log, true));
      Thread.currentThread().setContextClassLoader(loader);
      Properties copy = new Properties();
      copy.putAll(properties);
      copy.put("bootstrap.servers", "localhost:" + broker.getLocalPort());
      copy.put("state.dir", overlay.resolve("state").toString());
      Object instance = loader.loadClass(start.getName()).getConstructor().newInstance();
      instance.getClass().getField("properties").set(instance, copy);
      ((Callable<?>) instance).call();
    } finally {
      Thread.currentThread().setContextClassLoader(context);
      System.setErr(standardError);
    }
    return log.toString().lines().toList();
  }

  /** Ends each connection, because a client that closes would wait 30 s for an open request. */
  private static void hangUp(ServerSocket server) {
    try {
      while (true) {
        server.accept().close();
      }
    } catch (IOException serverClosed) {
      // The test has ended.
    }
  }

  private final class AlteringLoader extends URLClassLoader {
    AlteringLoader(List<URL> urls) {
      super(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader());
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
      String path = name.replace('.', '/') + ".class";
      try (InputStream file = super.getResourceAsStream(path)) {
        String content =
            file == null
                ? null
                : alteration.apply(path, new String(file.readAllBytes(), ISO_8859_1));
        if (content == null) {
          throw new ClassNotFoundException(name);
        }
        return defineClass(name, content.getBytes(ISO_8859_1), 0, content.length());
      } catch (IOException e) {
        throw new ClassNotFoundException(name, e);
      }
    }

    @Override
    public InputStream getResourceAsStream(String path) {
      return hidesClassFiles && path.endsWith(".class") ? null : super.getResourceAsStream(path);
    }
  }

  /** Code that runs in the altered class loader. */
  public abstract static class Start implements Callable<Void> {
    public Properties properties;

    /** The same socket stands for the broker and for Headgate. */
    void configure() {
      Headgate.configure(properties, properties.getProperty("bootstrap.servers"));
    }
  }

  public static final class Configure extends Start {
    @Override
    public Void call() {
      configure();
      return null;
    }
  }

  public static final class CreateApplication extends Start {
    @Override
    public Void call() {
      properties.put("application.id", "altered");
      configure();
      StreamsBuilder builder = new StreamsBuilder();
      builder.stream("input");
      new KafkaStreams(builder.build(), properties).close(Duration.ofSeconds(30));
      return null;
    }
  }

  public static final class AllowPatterns extends Start {
    @Override
    public Void call() {
      configure();
      Headgate.allowPatterns(properties, new StreamsBuilder().build());
      return null;
    }
  }

  public static final class CopyRequest extends Start {
    @Override
    public Void call() throws Exception {
      configure();
      var bytes = new ByteArraySerializer();
      try (var producer = new KafkaProducer<>(properties, bytes, bytes)) {
        KafkaClient client = (KafkaClient) read(read(producer, "sender"), "client");
        ClientRequest request =
            client.newClientRequest("1", new ApiVersionsRequest.Builder(), 7, true, 9, _ -> {});
        ClientRequest copy =
            Requests.copy(request, "1", request.requestBuilder(), request.callback());
        for (var field : ClientRequest.class.getDeclaredFields()) {
          assertEquals(read(request, field.getName()), read(copy, field.getName()));
        }
      }
      return null;
    }

    private static Object read(Object owner, String name) throws ReflectiveOperationException {
      var field = owner.getClass().getDeclaredField(name);
      field.setAccessible(true);
      return field.get(owner);
    }
  }
}
