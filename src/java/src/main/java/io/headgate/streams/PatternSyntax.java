package io.headgate.streams;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.config.ConfigException;

/**
 * Accepts only the patterns that Java and RE2 read alike, because the library matches topics with
 * the first and Headgate with the second. For example, {@code [a-z&&[^t]]} is valid in both, but
 * only Java reads it as an intersection.
 */
final class PatternSyntax {
  /** The classic protocol applies these flags to a source, but not to its subscription. */
  private static final int FLAGS_WITH_MEANING = Pattern.CASE_INSENSITIVE | Pattern.COMMENTS;

  private static final String ESCAPE =
      "\\\\(?:[dDsSwWtnrf\\p{Punct}]|x[0-7]\\p{XDigit}|p\\{(?:L[lu]?|Nd?)})";
  private static final String CLASS = "\\[\\^?+(?:" + ESCAPE + "|(?!&&)[ -~&&[^\\[\\]\\\\]])++]";
  private static final String QUOTATION = "\\\\Q[ -~]*?(?:\\\\E|\\z)";
  private static final String CHARACTER = "[ -~&&[^\\[\\\\()|*+?{]]";

  /** RE2 counts to 1,000. */
  private static final String COUNT = "(?:0|[1-9]\\d{0,2}|1000)";

  private static final String REPETITION = "(?:[*+?]|\\{%1$s(?:,%1$s?)?})\\??".formatted(COUNT);
  private static final String GROUP_START =
      "\\((?:\\?<\\p{Alnum}+>|\\?[ims]*(?:-[ims]+)?[:)]|(?!\\?))";
  private static final Pattern TOKEN =
      Pattern.compile(
          "\\||%s|(?:%s|%s|%s|%s|\\\\[bBAz]|\\))(?:%s)?"
              .formatted(GROUP_START, ESCAPE, CLASS, QUOTATION, CHARACTER, REPETITION));

  private PatternSyntax() {}

  /** Throws a {@code ConfigException} that names the first part that the two could read unlike. */
  static void require(Pattern pattern) {
    String text = pattern.pattern();
    if (hasFlagWithMeaning(pattern)) {
      throw new ConfigException(
          """
          The source pattern "%s" was compiled with CASE_INSENSITIVE, COMMENTS or LITERAL, but \
          only its text reaches Headgate. Remove the flag. Begin the text with (?i) to ignore \
          case, or use Pattern.quote() for a literal.\
          """
              .formatted(text));
    }
    Matcher token = TOKEN.matcher(text);
    for (int index = 0; index < text.length(); index = token.end()) {
      if (!token.region(index, text.length()).lookingAt()) {
        throw new ConfigException(
            """
            The source pattern "%s" has syntax that RE2 lacks or reads differently, at index %s: \
            "%s". Headgate matches topics with RE2, so write the pattern without lookarounds, \
            backreferences, possessive quantifiers, nested classes and Java's named classes.\
            """
                .formatted(text, index, text.substring(index)));
      }
    }
  }

  /** {@code flags()} also reports the flags that the text sets. */
  private static boolean hasFlagWithMeaning(Pattern pattern) {
    int flags = pattern.flags();
    if ((flags & Pattern.LITERAL) != 0) {
      return true;
    }
    try {
      return ((flags ^ Pattern.compile(pattern.pattern()).flags()) & FLAGS_WITH_MEANING) != 0;
    } catch (IllegalArgumentException _) {
      // The text is valid only with COMMENTS.
      return true;
    }
  }
}
