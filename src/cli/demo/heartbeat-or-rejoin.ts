import { expectAccepted, type OffsetReport, type ScriptedMember } from '../../client/member.ts';
import { errorName } from '../../wire/errors.ts';

/** Errors after which a member has lost its tasks and must rejoin. */
const REJOIN_ERRORS: ReadonlySet<string> = new Set(['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH']);

/** Sends one heartbeat. Rejoins if the member was removed, for example while the machine slept. */
export async function heartbeatOrRejoin(
  member: ScriptedMember,
  report?: OffsetReport,
): Promise<void> {
  let response = await member.heartbeat(report);
  if (REJOIN_ERRORS.has(errorName(response.errorCode))) response = await member.join();
  expectAccepted(response, `send a heartbeat for ${member.memberId}`);
}
