package io.headgate.streams;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.constantpool.ClassEntry;
import java.lang.classfile.constantpool.MemberRefEntry;
import java.lang.classfile.constantpool.PoolEntry;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.MetadataUpdater;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.metrics.Measurable;
import org.slf4j.LoggerFactory;

/**
 * Finds out at startup whether Kafka has everything that the library needs.
 *
 * <p>The JVM resolves a method only at its first call. If Kafka has changed one that a router
 * calls, the network thread catches the {@code NoSuchMethodError} and tries again forever, so the
 * application stays alive and never joins its group. This check therefore reads the library's own
 * class files, and resolves each class, field and method of Kafka that they name. It initializes
 * none of those classes.
 *
 * <p>The classes with {@code Pattern} in their name run only after {@link Headgate#allowPatterns},
 * and are checked only then.
 */
final class LinkageCheck {
  /** Both prefixes come from classes, because a shaded jar can relocate either package. */
  private static final String LIBRARY_PREFIX = LinkageCheck.class.getPackageName() + ".";

  private static final String KAFKA_PREFIX =
      KafkaException.class.getPackageName().replaceFirst("\\.common$", ".");

  private static final ClassLoader LOADER = LinkageCheck.class.getClassLoader();

  /** The names that Kafka lacks. There is no value if the library cannot read its class files. */
  static final Optional<Set<String>> MISSING = new LinkageCheck(false).run();

  /** A field, a method or a constructor. Its descriptor is, for example, {@code (J)V}. */
  private record Reference(String owner, String name, String descriptor) {}

  /** What a class file names. Classes are named as for {@link Class#forName}. */
  private record ConstantPool(List<String> classes, List<Reference> references) {}

  /** The library's classes, by name. */
  private final Map<String, ConstantPool> pools = new HashMap<>();

  private final Set<String> checked = new HashSet<>();
  private final Set<String> missing = new TreeSet<>();

  private final boolean includesPatterns;

  private LinkageCheck(boolean includesPatterns) {
    this.includesPatterns = includesPatterns;
  }

  /** Returns the names that Kafka lacks for an application with source patterns. */
  static Set<String> missingForPatterns() {
    Set<String> missing = new TreeSet<>(new LinkageCheck(true).run().orElse(Set.of()));
    try {
      missing.addAll(PatternInternals.missingNames());
    } catch (LinkageError e) {
      missing.add(e.toString());
    }
    return missing;
  }

  /**
   * Names the methods that the library intercepts by name, or implements with a lambda. Nothing
   * calls this method: it puts them into a class file, where the check finds them.
   */
  private static void nameImplementedMethods(
      KafkaClient client, MetadataUpdater updater, Measurable gauge) throws IOException {
    client.send(null, 0);
    client.poll(0, 0);
    client.ready(null, 0);
    client.isReady(null, 0);
    client.pollDelayMs(null, 0);
    client.hasInFlightRequests();
    client.inFlightRequestCount();
    client.close();
    updater.handleServerDisconnect(0, null, null);
    gauge.measure(null, 0);
  }

  private Optional<Set<String>> run() {
    try {
      read(Headgate.class.getName());
    } catch (IOException | IllegalArgumentException | SecurityException e) {
      LoggerFactory.getLogger(Headgate.class).debug("The library cannot read its classes.", e);
      return Optional.empty();
    }
    try {
      pools.forEach(this::checkClass);
      missing.addAll(KafkaInternals.missingNames());
      missing.addAll(StateInternals.missingNames());
      missing.addAll(FetchInternals.missingNames());
      missing.addAll(AssignmentRetry.missingNames());
    } catch (LinkageError e) {
      // A class of the library does not load without a class of Kafka, which the error names.
      missing.add(e.toString());
    }
    return Optional.of(missing);
  }

  /** Reads a class of the library and all those that it names, because a jar cannot be listed. */
  private void read(String className) throws IOException {
    if (!className.startsWith(LIBRARY_PREFIX) || pools.containsKey(className)) {
      return;
    }
    if (!includesPatterns && className.substring(LIBRARY_PREFIX.length()).contains("Pattern")) {
      return;
    }
    String path = "/" + className.replace('.', '/') + ".class";
    try (InputStream file = LinkageCheck.class.getResourceAsStream(path)) {
      if (file == null) {
        throw new FileNotFoundException(path);
      }
      pools.put(className, parse(file.readAllBytes()));
    }
    for (String other : pools.get(className).classes) {
      read(other);
    }
  }

  /** Throws an {@code IllegalArgumentException} for a malformed file. */
  private static ConstantPool parse(byte[] classFile) {
    ConstantPool pool = new ConstantPool(new ArrayList<>(), new ArrayList<>());
    for (PoolEntry entry : ClassFile.of().parse(classFile).constantPool()) {
      if (entry instanceof ClassEntry type) {
        pool.classes.add(nameOf(type));
      } else if (entry instanceof MemberRefEntry member) {
        pool.references.add(
            new Reference(
                nameOf(member.owner()), member.name().stringValue(), member.type().stringValue()));
      }
    }
    return pool;
  }

  private static String nameOf(ClassEntry type) {
    return type.asInternalName().replace('/', '.');
  }

  private void checkClass(String className, ConstantPool pool) {
    pool.classes.stream().filter(LinkageCheck::isKafka).forEach(this::load);
    for (Reference reference : pool.references) {
      if (isKafka(reference.owner) && !isUnused(reference)) {
        checkReference(reference);
      }
    }
    load(className).filter(LinkageCheck::extendsKafka).ifPresent(this::checkImplementation);
  }

  private static boolean isKafka(String className) {
    return className.startsWith(KAFKA_PREFIX) && !className.startsWith(LIBRARY_PREFIX);
  }

  /** Whether this is the constructor of a request that {@link Requests#copy} does not call. */
  private static boolean isUnused(Reference reference) {
    return reference.name.equals("<init>")
        && reference.owner.endsWith(".ClientRequest")
        && Requests.CONSTRUCTOR_WITH_INSTANCE_ID != null;
  }

  private static boolean extendsKafka(Class<?> type) {
    return !type.isInterface()
        && (isKafka(type.getSuperclass().getName())
            || Arrays.stream(type.getInterfaces()).anyMatch(other -> isKafka(other.getName())));
  }

  private Optional<Class<?>> load(String className) {
    try {
      return Optional.of(Class.forName(className, false, LOADER));
    } catch (ClassNotFoundException _) {
      missing.add(className);
      return Optional.empty();
    }
  }

  /** Finds the abstract methods that Kafka has added to a supertype of a class of the library. */
  private void checkImplementation(Class<?> type) {
    for (Method method : type.getMethods()) {
      if (Modifier.isAbstract(method.getModifiers())) {
        String name = method.getDeclaringClass().getName() + "." + method.getName();
        missing.add("an implementation of " + name);
      }
    }
  }

  private void checkReference(Reference reference) {
    String name = reference.owner + "." + reference.name;
    Optional<Class<?>> owner =
        checked.add(name + reference.descriptor) ? load(reference.owner) : Optional.empty();
    if (owner.isEmpty()) {
      return;
    }
    boolean isField = !reference.descriptor.startsWith("(");
    try {
      MethodType type =
          MethodType.fromMethodDescriptorString(
              (isField ? "()" : "") + reference.descriptor, LOADER);
      if (!resolves(owner.get(), reference.name, type, isField)) {
        missing.add(isField ? name : name + parametersOf(type));
      }
    } catch (TypeNotPresentException e) {
      missing.add(e.typeName());
    }
  }

  private static String parametersOf(MethodType type) {
    return type.parameterList().stream()
        .map(Class::getSimpleName)
        .collect(Collectors.joining(", ", "(", ")"));
  }

  /**
   * Resolves one member as the JVM would. Reflection would instead load the types of all of the
   * owner's members, which can belong to a dependency that the application has excluded. A constant
   * pool does not say whether a member is static, so either kind is accepted.
   */
  private static boolean resolves(Class<?> owner, String name, MethodType type, boolean isField) {
    MethodHandles.Lookup lookup = MethodHandles.lookup();
    if (name.equals("<init>")) {
      return succeeds(() -> lookup.findConstructor(owner, type));
    }
    if (isField) {
      return succeeds(() -> lookup.findStaticGetter(owner, name, type.returnType()))
          || succeeds(() -> lookup.findGetter(owner, name, type.returnType()));
    }
    return succeeds(() -> lookup.findVirtual(owner, name, type))
        || succeeds(() -> lookup.findStatic(owner, name, type));
  }

  private static boolean succeeds(Resolution resolution) {
    try {
      resolution.run();
      return true;
    } catch (ReflectiveOperationException _) {
      return false;
    }
  }

  private interface Resolution {
    void run() throws ReflectiveOperationException;
  }
}
