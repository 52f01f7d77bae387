import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Repartitioned;

/**
 * Builds the random DSL topology of a seed.
 *
 * <p>If all input records have one timestamp and their key as their value, the results do not depend
 * on the order of processing. Only the number of a table's updates does.
 *
 * <p>For every third seed, about half of the sources are patterns. For every sixth, the sources also
 * share a width, without which few joins of a pattern would be valid.
 */
final class RandomDsl {
    private static final int[] WIDTHS = {1, 2, 3, 4, 6};
    private static final int STEPS_MAX = 12;

    /** The partition counts of the source topics, by their names without the prefix. */
    final Map<String, Integer> sources = new TreeMap<>();
    /** The same for one further match of each pattern, which changes the size of no internal topic. */
    final Map<String, Integer> lateMatches = new TreeMap<>();
    final List<String> steps = new ArrayList<>();

    private final SplittableRandom random;
    /** Patterns have their own generator, so that they do not change the steps of a seed. */
    private final SplittableRandom patternRandom;
    private final boolean allowsPatterns;
    /** It is 0 if each source has its own width. */
    private final int sharedWidth;
    private final String topicPrefix;
    private final StreamsBuilder builder = new StreamsBuilder();
    private final Properties properties = new Properties();
    private final List<KStream<String, String>> streams = new ArrayList<>();
    private final List<KTable<String, String>> tables = new ArrayList<>();
    /** The streams that derive from a table's updates. */
    private final Set<KStream<String, String>> updates = new HashSet<>();
    /** Whether an operand of the current step is such a stream. */
    private boolean readsUpdates;

    RandomDsl(long seed, String topicPrefix) {
        this.topicPrefix = topicPrefix;
        random = new SplittableRandom(seed);
        patternRandom = new SplittableRandom(~seed);
        allowsPatterns = seed % 3 == 0;
        sharedWidth = seed % 6 == 0 ? width(patternRandom) : 0;
        for (int left = 2 + random.nextInt(STEPS_MAX - 1); left > 0; left--) step();
        if (random.nextInt(4) == 0) {
            properties.put(StreamsConfig.TOPOLOGY_OPTIMIZATION_CONFIG, StreamsConfig.OPTIMIZE);
            steps.add("optimize");
        }
    }

    /**
     * Copies each stream and table to a topic, with its name as the value. The name ends with "*" if
     * the number of records depends on the order of processing.
     */
    RandomDsl writeTo(String topic) {
        for (int i = 0; i < streams.size(); i++) write(streams.get(i), "s" + i + (updates.contains(streams.get(i)) ? "*" : ""), topic);
        for (int i = 0; i < tables.size(); i++) write(tables.get(i).toStream(), "t" + i + "*", topic);
        return this;
    }

    private static void write(KStream<String, String> stream, String name, String topic) {
        stream.filter((k, v) -> v != null).mapValues(v -> name).to(topic);
    }

    Topology build() {
        return builder.build(properties);
    }

    private static String left(String left, String right) {
        return left;
    }

    private void step() {
        readsUpdates = false;
        switch (random.nextInt(13)) {
            case 0 -> add(stream().selectKey((k, v) -> v), "selectKey");
            case 1 -> add(stream().repartition(), "repartition");
            case 2 -> {
                int width = width(random);
                add(stream().repartition(Repartitioned.numberOfPartitions(width)), "repartition(" + width + ")");
            }
            case 3 -> add(stream().merge(stream()), "merge");
            case 4 -> add(stream().merge(stream()).repartition(), "merge.repartition");
            case 5 -> add(maybeRekeyed().join(maybeRekeyed(), RandomDsl::left,
                JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofSeconds(1))), "windowedJoin");
            case 6 -> add(maybeRekeyed().leftJoin(table(), RandomDsl::left), "streamTableJoin");
            case 7 -> add(stream().groupBy((k, v) -> v).reduce(RandomDsl::left), "groupBy.reduce");
            case 8 -> add(table().groupBy((k, v) -> KeyValue.pair(v, k)).reduce(RandomDsl::left, RandomDsl::left), "regroup");
            case 9 -> add(table().join(table(), RandomDsl::left), "tableJoin");
            case 10 -> {
                readsUpdates = true;
                add(table().toStream(), "toStream");
            }
            default -> add(table().leftJoin(table(), (String v) -> v, RandomDsl::left), "foreignKeyJoin");
        }
    }

    private KStream<String, String> maybeRekeyed() {
        KStream<String, String> stream = stream();
        if (random.nextInt(4) == 0) return stream;
        steps.add("rekeyed");
        return stream.selectKey((k, v) -> v);
    }

    private KStream<String, String> stream() {
        if (streams.isEmpty() || random.nextInt(4) == 0) {
            String name = "s" + streams.size();
            streams.add(choosesPattern() ? patternSource(name) : builder.stream(newSource(name)));
        }
        KStream<String, String> stream = operand(streams, "s");
        readsUpdates |= updates.contains(stream);
        return stream;
    }

    private KTable<String, String> table() {
        if (tables.isEmpty() || random.nextInt(4) == 0) {
            String name = "t" + tables.size();
            tables.add(choosesPattern() ? patternSource(name).toTable() : builder.table(newSource(name)));
        }
        return operand(tables, "t");
    }

    /** Prefers the latest result, which makes long chains likely. */
    private <T> T operand(List<T> candidates, String prefix) {
        int index = random.nextBoolean() ? candidates.size() - 1 : random.nextInt(candidates.size());
        steps.add(prefix + index);
        return candidates.get(index);
    }

    private void add(KStream<String, String> stream, String operation) {
        steps.add(operation + " -> s" + streams.size() + ";");
        streams.add(stream);
        if (readsUpdates) updates.add(stream);
    }

    private void add(KTable<String, String> table, String operation) {
        steps.add(operation + " -> t" + tables.size() + ";");
        tables.add(table);
    }

    private String newSource(String name) {
        sources.put(name, sourceWidth());
        return topicPrefix + name;
    }

    private boolean choosesPattern() {
        return allowsPatterns && patternRandom.nextBoolean();
    }

    /** At first, the pattern has one match, two of equal width, or two of any width. */
    private KStream<String, String> patternSource(String name) {
        int width = sourceWidth();
        sources.put(name + "-first", width);
        switch (patternRandom.nextInt(3)) {
            case 0 -> sources.put(name + "-second", width);
            case 1 -> sources.put(name + "-second", width(patternRandom));
            default -> { }
        }
        lateMatches.put(name + "-late", width);
        return builder.stream(Pattern.compile(topicPrefix + name + "-[a-z]+"));
    }

    private int sourceWidth() {
        int own = width(random);
        return sharedWidth > 0 ? sharedWidth : own;
    }

    private static int width(SplittableRandom generator) {
        return WIDTHS[generator.nextInt(WIDTHS.length)];
    }
}
