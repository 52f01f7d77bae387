package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.FORMER_ID;
import static io.headgate.streams.stores.FakeInstance.TASK;
import static io.headgate.streams.stores.FakeInstance.changelogOf;
import static io.headgate.streams.stores.FakeInstance.store;
import static io.headgate.streams.stores.Fixtures.HOUR_MS;
import static io.headgate.streams.stores.Fixtures.changelog;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.apache.kafka.common.TopicPartition;

/**
 * Lets the library on the class path write each of its files into a state directory, which
 * RecordedStateDirectoryTest reads. record-stores.ts runs this with the jar of the last release.
 */
final class RecordStateDirectory {
  private static final long STAMPED_AT_MS = 1_700_000_000_000L;

  private RecordStateDirectory() {}

  static void main(String[] args) throws Exception {
    FakeInstance instance =
        new FakeInstance(Files.createDirectories(Path.of(args[0])), false, store("rows"));
    LocalCopies copies = instance.copies;
    for (int partition = 0; partition < 3; partition++) {
      instance.writeCopy("rows", partition);
      // The brokers have not told the topic id for the last task.
      String topicId = partition == 2 ? null : FORMER_ID.toString();
      TopicPartition rows = changelogOf("rows", partition);
      copies.stamps.addSample(rows, changelog(STAMPED_AT_MS, topicId, 100));
      copies.stamps.addSample(rows, changelog(STAMPED_AT_MS + 6 * HOUR_MS, topicId, 200));
    }

    // The first task finds its changelog created again, and the process ends before the deletion.
    instance.topicId = FakeInstance.LATER_ID;
    Set<TopicPartition> partitions = copies.survey.changelogsOf(TASK);
    var changelogs = copies.lookUp.apply(partitions).results(partitions).join();
    copies.rejectIfRecreated(TASK, changelogs, () -> {});
    copies.folders.condemn(StoreSurvey.GLOBAL);
  }
}
