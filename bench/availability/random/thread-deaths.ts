import type { ExceptionId } from '../../../test/support/exceptions.ts';
import type { ApplicationCase } from './application-case.ts';
import { findDisruption, type Observation, type ThreadFailure } from './observation.ts';
import { endOfSilence, findLiveRemoval } from './overlapping/live-removals.ts';
import { findRemovalInFreeze } from './silent-removals.ts';

/** The producer's default, which only cases in direct mode vary. */
const MAX_BLOCK_MS = 60_000;
/** A member that a fault has kept away learns of its removal within a session timeout. */
const REMOVAL_NOTICE_MS_MAX = 45_000;
/** The errors of a thread whose member has been removed. */
const AFTER_REMOVAL =
  /Failed to initialize offsets.*UnknownMemberIdException|Consumer is not subscribed to any topics/;

/**
 * Returns the documented reason for which a thread of a survival case or of a removed instance may die.
 * docs/direct-mode.md describes these faults of Kafka. None of them is excused in direct mode.
 *
 * @param events The case's observations, in order.
 */
export function excuseOfDeath(
  { checks, clientVersion, headgateFault }: ApplicationCase,
  { name, thread, message, at }: ThreadFailure,
  events: readonly Observation[],
): ExceptionId | undefined {
  const followsFault = (withinMs: number) =>
    findDisruption(events, at - withinMs, at) !== undefined;

  const earlier = events.filter((event) => event.at <= at);
  const start = earlier
    .filter((event) => event.type === 'start')
    .findLast((event) => event.name === name);
  const wasSilent = findRemovalInFreeze({ name, at }, events) !== undefined;
  if (wasSilent && start?.isDirect === false && AFTER_REMOVAL.test(message))
    return 'takeoverTimeout';
  const removal = findLiveRemoval(name, 0, at, events);
  const noticesRemoval =
    removal !== undefined && at <= endOfSilence(name, removal.at, events) + REMOVAL_NOTICE_MS_MAX;
  if (noticesRemoval && start?.isDirect === false && AFTER_REMOVAL.test(message))
    return removal.exception;
  if (checks !== 'survival') return undefined;
  if (headgateFault.kind === 'standalone' && message.includes('MissingSourceTopicException')) {
    const first = earlier.find(
      (event) =>
        event.type === 'membership' && event.thread === thread && event.at >= (start?.at ?? 0),
    );
    const startsInFault = first && findDisruption(events, first.at, first.at) !== undefined;
    return startsInFault ? 'joinedStandalone' : undefined;
  }
  if (start?.isDirect !== false) return undefined;

  const outage = findDisruption(events, at, at);
  const isLongOutage = outage !== undefined && at - outage.from >= MAX_BLOCK_MS;
  if (isLongOutage && /TimeoutException: Topic \S+ not present in metadata/.test(message))
    return 'noMetadata';

  // Among overlapping events, a fault of Headgate is always recent, so only a removal counts.
  if (headgateFault.kind === 'overlapping' || !followsFault(REMOVAL_NOTICE_MS_MAX))
    return undefined;
  if (/Failed to initialize offsets.*UnknownMemberIdException/.test(message))
    return 'offsetsOfRemovedMember';
  const wasRemoved = earlier.some(
    (event) =>
      event.type === 'membership' &&
      event.thread === thread &&
      event.state === 'FENCED' &&
      event.at > at - REMOVAL_NOTICE_MS_MAX,
  );
  if (wasRemoved && message.includes('Consumer is not subscribed to any topics'))
    return 'pollWithoutSubscription';
  if (wasRemoved && clientVersion === '4.2.2' && message.includes('Task was unexpectedly missing'))
    return 'missingTask';
  return undefined;
}
