package io.headgate.streams;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Runs an action on the first SIGTERM, and then calls the previous handler, which normally starts
 * the JVM's shutdown. This class reaches {@code sun.misc.Signal} by reflection, so that the rest of
 * the library works without the module {@code jdk.unsupported}.
 */
final class SigtermHandler implements InvocationHandler {
  /** The JVM's own exit code after SIGTERM. */
  private static final int EXIT_CODE = 143;

  private final AtomicBoolean wasSignalled = new AtomicBoolean();
  private final Runnable action;
  private Object previous;

  SigtermHandler(Runnable action) {
    this.action = action;
  }

  synchronized void install() {
    try {
      Class<?> signalType = Class.forName("sun.misc.Signal");
      Class<?> handlerType = Class.forName("sun.misc.SignalHandler");
      Object signal = signalType.getConstructor(String.class).newInstance("TERM");
      Object handler =
          Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {handlerType}, this);
      previous =
          signalType.getMethod("handle", signalType, handlerType).invoke(null, signal, handler);
      // The JVM reports no error in this case, but never calls the handler.
      if (previous == handlerType.getField("SIG_IGN").get(null)) {
        throw unavailable("this process ignores it. Start the JVM without ignoring SIGTERM", null);
      }
    } catch (ClassNotFoundException e) {
      throw unavailable("this JVM lacks sun.misc.Signal. Add the module jdk.unsupported", e);
    } catch (ReflectiveOperationException | SecurityException e) {
      throw unavailable(
          "this JVM allows no handler. Remove the option -Xrs if it is set",
          Objects.requireNonNullElse(e.getCause(), e));
    }
  }

  /** The JVM starts a thread for each signal, so a running action does not delay SIGINT. */
  @Override
  public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
    if (method.getDeclaringClass() == Object.class) {
      return method.getName().equals("equals") ? proxy == args[0] : method.invoke(this, args);
    }
    if (!wasSignalled.getAndSet(true)) {
      try {
        action.run();
      } finally {
        callPrevious(method, args);
      }
    }
    return null;
  }

  /** The lock covers a signal that arrives before {@link #install} has stored that handler. */
  private synchronized void callPrevious(Method handle, Object[] args) {
    try {
      handle.invoke(previous, args);
    } catch (ReflectiveOperationException | RuntimeException _) {
      // The handler has failed, or is a native one, which Java cannot call.
      System.exit(EXIT_CODE);
    }
  }

  private static IllegalStateException unavailable(String problem, Throwable cause) {
    return new IllegalStateException(
        "Cannot drain on SIGTERM, because "
            + problem
            + ", or call Headgate.drain before KafkaStreams.close() instead.",
        cause);
  }
}
