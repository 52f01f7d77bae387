import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { Clock, JournalEntry, Log } from '../../actors/ports.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { describeDeletions } from './deletion-text.ts';
import { selectSubject } from './inputs.ts';
import type { ClassicSubjects } from './ports.ts';
import type { Deletions } from './types.ts';

const PARTITIONS_LISTED_MAX = 50;
const LINES_PER_INTERVAL = 20;
const CAUSE = 'records deleted';

type Dependencies = {
  readonly coordinator: Pick<GroupCoordinator, 'view' | 'journal'>;
  readonly classic: ClassicSubjects | undefined;
  /** Takes the entries of classic groups, which have no shard to write them. */
  readonly journal: { write(entry: JournalEntry): void };
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly log: Pick<Log, 'warn'>;
};

/** Returns a listener that writes deletions to the log and the journal, which outlast the finding. */
export function journalDeletions(
  dependencies: Dependencies,
): (groupId: string, deletions: Deletions) => void {
  const { coordinator, classic, journal, clock, log } = dependencies;
  const warnings = rateLimitedWarnings(log, clock, LINES_PER_INTERVAL);
  return (groupId, deletions) => {
    const reason = describeDeletions(deletions, PARTITIONS_LISTED_MAX);
    warnings.warn({ groupId, records: deletions.records, reason }, 'Waiting input was deleted');
    const text = reason.replace(/^./, (letter) => letter.toUpperCase());
    const subject = selectSubject(coordinator.view(groupId), () => classic?.subject(groupId));
    if (subject === undefined || !('inputs' in subject)) {
      coordinator.journal(groupId, CAUSE, text);
      return;
    }
    journal.write({
      groupId,
      protocol: 'classic',
      atMs: clock.nowMs(),
      groupEpoch: subject.groupEpoch,
      assignmentEpoch: subject.groupEpoch,
      state: subject.state,
      cause: CAUSE,
      memberId: null,
      because: [text],
      events: [],
    });
  };
}
