import type { Refusal } from '../../../history/join-refusals.ts';
import type { RejectedLogin } from '../../../history/rejected-logins.ts';
import { formatCount, hostAddress } from '../../../lib/format.ts';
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
  GROUP_MAX_SIZE_REACHED:
    'Raise the limit, or delete the groups of retired applications, which discards their offsets.',
};

export function refusedJoin(refusal: Refusal | undefined, nowMs: number): Draft | undefined {
  if (refusal === undefined) return undefined;
  if ('evidence' in refusal) return rejectedLogin(refusal, nowMs);
  const { clientId, clientHost, error, text, count, atMs } = refusal;
  const subject =
    count === 1 ? 'a join was refused' : `${formatCount(count, 'join')} were refused, the latest`;
  const client = `"${clientId}" at ${hostAddress(clientHost)}`;
  const reason = text === '' ? '' : `: ${text.replace(/(?<!\.)\.$/, '')}`;
  return {
    kind: 'joinRefused',
    severity: 'warning',
    text: `${subject} ${duration(nowMs - atMs)} ago. ${client} got ${error}${reason}`,
    advice: ADVICE[error],
  };
}

/** A rejected login of a known instance explains the waiting records, so no record is suspected. */
export function withLoginAdvice(
  drafts: readonly (Draft | undefined)[],
): readonly (Draft | undefined)[] {
  if (!drafts.some((draft) => draft?.kind === 'loginRejected' && draft.sortAs === undefined))
    return drafts;
  const advice =
    "Correct the rejected login first, and look for other errors in the application's log.";
  return drafts.map((draft) =>
    draft?.advice && (draft.kind === 'emptyGroup' || draft.kind === 'stalledTask')
      ? { ...draft, advice }
      : draft,
  );
}

function rejectedLogin(login: RejectedLogin, nowMs: number): Draft {
  const { principal, clientId, clientHost, evidence, count, atMs } = login;
  const subject =
    count === 1
      ? 'a login was rejected'
      : `${formatCount(count, 'login')} were rejected, the latest`;
  const user =
    principal === undefined ? 'an unknown user' : `the user "${principal.replace(/^User:/, '')}"`;
  const doubt =
    evidence === 'session'
      ? ''
      : " Any client can claim these names, so confirm the failure in the application's log.";
  return {
    kind: 'loginRejected',
    // An unknown client's claim must not hide a cause that Headgate has seen for itself.
    sortAs: evidence === 'name' ? 'joinRefused' : undefined,
    severity: 'warning',
    text: `${subject} ${duration(nowMs - atMs)} ago. A client at ${hostAddress(clientHost)} claimed ${user} and the client id "${clientId}"`,
    advice: `Check whether the user's password or token has changed or expired. Correct the application's sasl.jaas.config, and start it again.${doubt}`,
  };
}
