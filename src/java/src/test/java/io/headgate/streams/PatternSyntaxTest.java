package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.regex.Pattern;
import org.apache.kafka.common.config.ConfigException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

final class PatternSyntaxTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "orders-.*",
        "^orders\\.(eu|us)\\.v\\d+$",
        "(?i)orders-[a-z0-9_.-]{2,}?",
        "orders-(?i:eu)(?<year>\\d{4})(?:-\\w{1,1000})?",
        "\\Qorders.(?=\\E[^\\s\\]]*\\b",
        "\\A\\p{Lu}\\x2d\\z|",
      })
  void acceptsWhatBothReadAlike(String text) {
    assertDoesNotThrow(() -> PatternSyntax.require(Pattern.compile(text)));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = ' ',
      value = {
        "orders-(?!test).* 7",
        "(?<=a)b 0",
        "(?>a) 0",
        "(a)\\1 3",
        "a*+ 2",
        "a{2}{3} 4",
        "a{1001} 1",
        "a{01} 1",
        "a[a-z&&[^t]] 1",
        "[[:alpha:]] 0",
        "[\\Q.\\E] 0",
        "\\p{Alpha} 0",
        "\\0101 0",
        "a\\Z 1",
        "(?x)a 0",
        "(?U)a 0",
        "(?i)\u212A 4",
      })
  void namesThePlaceOfOtherSyntax(String text, int index) {
    assertRefuses(Pattern.compile(text), "at index " + index + ":");
  }

  @ParameterizedTest
  @ValueSource(ints = {Pattern.CASE_INSENSITIVE, Pattern.LITERAL, Pattern.COMMENTS})
  void refusesAFlagThatChangesTheMatches(int flag) {
    assertRefuses(Pattern.compile("orders-.*", flag), "Remove the flag");
  }

  @ParameterizedTest
  @ValueSource(ints = {Pattern.DOTALL, Pattern.MULTILINE, Pattern.UNICODE_CHARACTER_CLASS})
  void acceptsAFlagWithoutEffectOnANameOfATopic(int flag) {
    assertDoesNotThrow(() -> PatternSyntax.require(Pattern.compile("orders-.*", flag)));
  }

  private static void assertRefuses(Pattern pattern, String cause) {
    String message =
        assertThrows(ConfigException.class, () -> PatternSyntax.require(pattern)).getMessage();
    assertTrue(message.contains(cause), message);
  }
}
