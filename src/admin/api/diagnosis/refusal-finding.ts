import type { Refusal } from '../../../history/join-refusals.ts';
import { formatCount } from '../../../lib/format.ts';
import type { WireErrorName } from '../../../wire/errors.ts';
import { type Draft, duration } from './finding.ts';

const RIGHTS = "Grant that right to the client's user, or to Headgate if the error names it.";
const OTHER_PROTOCOL =
  'Give each application a group id of its own, connect all of its instances through Headgate, and check group.streams.migration.policy.';

/** The text of a topology error has the remedy for that particular join. */
const ADVICE: Readonly<Partial<Record<WireErrorName, string>>> = {
  GROUP_AUTHORIZATION_FAILED: RIGHTS,
  TOPIC_AUTHORIZATION_FAILED: RIGHTS,
  COORDINATOR_NOT_AVAILABLE: "Look for the cause in Headgate's log, and check the upstream broker.",
  NOT_COORDINATOR: 'If a gateway with another store serves this group too, stop one of the two.',
  GROUP_ID_NOT_FOUND: OTHER_PROTOCOL,
  INCONSISTENT_GROUP_PROTOCOL: OTHER_PROTOCOL,
  GROUP_MAX_SIZE_REACHED: 'Delete unused groups, or raise the limit.',
};

export function refusedJoin(refusal: Refusal | undefined, nowMs: number): Draft | undefined {
  if (refusal === undefined) return undefined;
  const { clientId, clientHost, error, text, count, atMs } = refusal;
  const subject =
    count === 1 ? 'a join was refused' : `${formatCount(count, 'join')} were refused, the latest`;
  const client = `"${clientId}" at ${clientHost.replace(/^\//, '')}`;
  const reason = text === '' ? '' : `: ${text.replace(/(?<!\.)\.$/, '')}`;
  return {
    kind: 'joinRefused',
    severity: 'warning',
    text: `${subject} ${duration(nowMs - atMs)} ago. ${client} got ${error}${reason}`,
    advice: ADVICE[error],
  };
}
