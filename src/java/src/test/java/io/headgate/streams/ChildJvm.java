package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** A JVM with the tests' class path. It is killed after a minute, which ends every wait for it. */
final class ChildJvm implements AutoCloseable {
  private final Process process;
  private final BufferedReader reader;
  private final StringBuilder output = new StringBuilder();

  ChildJvm(Class<?> main, String mode, String... options) throws IOException {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(List.of(options));
    command.addAll(
        List.of("-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path")));
    command.addAll(List.of(main.getName(), mode));
    process = new ProcessBuilder(command).redirectErrorStream(true).start();
    reader =
        new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8));
    CompletableFuture.delayedExecutor(60, TimeUnit.SECONDS).execute(this::close);
  }

  /** Reads up to the next line that contains the text, and returns that line. */
  String await(String text) throws IOException {
    while (true) {
      String line = reader.readLine();
      assertNotNull(line, "Expected \"" + text + "\" after:\n" + output);
      output.append(line).append('\n');
      if (line.contains(text)) {
        return line;
      }
    }
  }

  void signal(String name) throws Exception {
    String command = "kill -" + name + " " + process.pid();
    assertEquals(0, new ProcessBuilder("sh", "-c", command).start().waitFor());
  }

  void closeInput() throws IOException {
    process.getOutputStream().close();
  }

  boolean exitsWithin(long ms) throws InterruptedException {
    return process.waitFor(ms, TimeUnit.MILLISECONDS);
  }

  /** Returns the whole output. */
  String assertExit(int code) throws InterruptedException {
    reader.lines().forEach(line -> output.append(line).append('\n'));
    assertEquals(code, process.waitFor(), output.toString());
    return output.toString();
  }

  @Override
  public void close() {
    process.destroyForcibly();
  }
}
