package io.headgate.streams;

import static io.headgate.streams.KafkaInternals.forward;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Set;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceListener;
import org.apache.kafka.streams.errors.TaskCorruptedException;
import org.apache.kafka.streams.processor.internals.TaskManager;

/**
 * Repeats an assignment that has met a rejected task.
 *
 * <p>A task whose copy is rejected waits until its stream thread returns from its poll. If an
 * assignment arrives in that poll, Kafka throws the task's error out of the assignment. The thread
 * then runs on, but its consumer never reconciles again. This listener closes the task, as the
 * thread would have, and applies the assignment again.
 */
final class AssignmentRetry implements InvocationHandler {
  /** Null if Kafka lacks the method. */
  private static final Method HANDLE_CORRUPTION = findHandler();

  private final StreamsRebalanceListener listener;
  private final TaskManager tasks;
  private final Runnable afterClose;

  private AssignmentRetry(
      StreamsRebalanceListener listener, TaskManager tasks, Runnable afterClose) {
    this.listener = listener;
    this.tasks = tasks;
    this.afterClose = afterClose;
  }

  static StreamsRebalanceListener wrap(
      StreamsRebalanceListener listener, TaskManager tasks, Runnable afterClose) {
    AssignmentRetry handler = new AssignmentRetry(listener, tasks, afterClose);
    return (StreamsRebalanceListener) KafkaInternals.proxy(StreamsRebalanceListener.class, handler);
  }

  /** Returns the names that this class needs and Kafka lacks. */
  static List<String> missingNames() {
    return HANDLE_CORRUPTION == null
        ? List.of(TaskManager.class.getName() + ".handleCorruption(Set)")
        : List.of();
  }

  private static Method findHandler() {
    try {
      Method method = TaskManager.class.getDeclaredMethod("handleCorruption", Set.class);
      return method.trySetAccessible() ? method : null;
    } catch (NoSuchMethodException _) {
      return null;
    }
  }

  /** Each round takes at least one task from the state updater, so the rounds end. */
  @Override
  public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
    while (true) {
      try {
        return forward(listener, method, args);
      } catch (TaskCorruptedException e) {
        if (!method.getName().equals("onTasksAssigned")) {
          throw e;
        }
        forward(tasks, HANDLE_CORRUPTION, new Object[] {e.corruptedTasks()});
        afterClose.run();
      }
    }
  }
}
