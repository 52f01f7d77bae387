/** Names an instance that keeps failing, in the diagnosis and in the drains that wait for it. */

import { hasTemporarilyLeft } from '../../../../machines/membership/static-member.ts';
import type { ProcessProgress } from '../../../../machines/model/drain.ts';
import type { Group } from '../../../../machines/model/group.ts';
import type { Member } from '../../../../machines/model/member.ts';
import { configuredClientId } from '../../../../machines/model/stream-thread.ts';
import type { FailingInstance, InstanceFailures } from '../../../history/instance-failures.ts';
import { printable } from '../../../lib/escape.ts';
import { formatCount, hostAddress } from '../../../lib/format.ts';
import type { Outage } from '../../dependencies.ts';
import type { ProcessDrain } from '../types.ts';
import { type Draft, duration } from './finding.ts';

type Available = Iterable<Pick<Member, 'memberId' | 'processId' | 'clientId'>>;

const NAME_LENGTH_MAX = 100;
/** A member that an outage has ended was last heard during it, or at most this far from it. */
const OUTAGE_MARGIN_MS = 20_000;
const STOP_ADVICE =
  'If the cause is local to it, such as a full disk or too little memory, stop it until that is corrected. The other instances then carry its load, and a task without a standby pauses until its state is restored. A store without a changelog does not move with its task.';

/** Leaves out the failures that an outage of the brokers may have caused. */
export function findFailing(
  failures: Pick<InstanceFailures, 'find'> | undefined,
  outage: Outage | undefined,
  nowMs: number,
): readonly FailingInstance[] {
  if (outage === undefined || outage.isLockedOut) return failures?.find(nowMs) ?? [];
  const fromMs = nowMs - (outage.beganMsAgo ?? Number.POSITIVE_INFINITY) - OUTAGE_MARGIN_MS;
  const toMs = nowMs - outage.endedMsAgo + OUTAGE_MARGIN_MS;
  return failures?.find(nowMs, (seenAtMs) => seenAtMs >= fromMs && seenAtMs <= toMs) ?? [];
}

/** Returns the members that could take over tasks. */
export function* availableMembers({ members, drainMarks }: Group): Available {
  for (const member of members.values())
    if (!hasTemporarilyLeft(member) && !drainMarks.has(member.memberId)) yield member;
}

function hasHealthyProcess(available: Available, all: readonly FailingInstance[]): boolean {
  for (const member of available) if (!all.some(({ includes }) => includes(member))) return true;
  return false;
}

export function failingInstance(
  all: readonly FailingInstance[],
  available: Available,
  nowMs: number,
): Draft | undefined {
  const [first] = all.toSorted((a, b) => a.sinceMs - b.sinceMs);
  if (first === undefined) return undefined;
  const { symptom, failures, sinceMs, hasSurvivor } = first;
  const canBeStopped = hasSurvivor && hasHealthyProcess(available, all);
  const period = `${failures} times in ${duration(nowMs - sinceMs)}`;
  const evidence =
    symptom === 'replacedThreads'
      ? `its threads have been replaced at least ${period}`
      : `it has restarted or lost a thread, without leaving the group, at least ${period}`;
  const others = all.length - 1;
  const also =
    others === 0
      ? ''
      : `; ${formatCount(others, 'other instance')} ${others === 1 ? 'keeps' : 'keep'} failing too`;
  return {
    kind: 'failingInstance',
    // The findings about the tasks say more about a fault that spares no instance.
    sortAs: canBeStopped ? undefined : 'failingApplication',
    severity: 'warning',
    text: `${failureText(first)}: ${evidence}${also}`,
    advice: `Read that instance's log, and check whether it is being killed. ${canBeStopped ? STOP_ADVICE : 'No other instance is known to be able to take over. If all of them fail, the cause may be in the application or its input.'}`,
    members: all.map(({ member }) => member),
  };
}

/**
 * Adds the failing instance to the reason of each task that waits for it. A task has no destination
 * between the failure of that member and the next assignment.
 */
export function withFailingReceivers(
  drain: ProcessDrain,
  { tasks }: ProcessProgress,
  group: Group,
  all: readonly FailingInstance[] = [],
): ProcessDrain {
  const others = all.filter(({ member }) => member.processId !== drain.processId);
  if (others.length === 0) return drain;
  const remedy = hasHealthyProcess(availableMembers(group), all)
    ? 'so read its log, and stop it if the cause is local to it'
    : 'so read its log, and start another instance';
  const waitingFor = drain.waitingFor.map((wait) => {
    const found = tasks.find(({ task, role }) => task === wait.task && role === wait.role);
    const receiver = group.members.get(found?.destination ?? '');
    const failing = others.find(
      ({ member }) => receiver === undefined || receiver.processId === member.processId,
    );
    if (failing === undefined || found?.status === 'revoking') return wait;
    return { ...wait, reason: `${wait.reason}; ${failureText(failing)}, ${remedy}` };
  });
  return { ...drain, waitingFor };
}

/** The host and the instance id tell apart instances that share a client id. */
function failureText({ member }: FailingInstance): string {
  const { instanceId, clientId, clientHost } = member;
  const configured = configuredClientId(clientId);
  // Kafka Streams appends the thread's number to both ids.
  const name =
    (configured === clientId ? instanceId : instanceId?.replace(/-\d+$/, '')) ?? configured;
  return `"${printable(name, NAME_LENGTH_MAX)}" at ${hostAddress(clientHost)} keeps failing`;
}
