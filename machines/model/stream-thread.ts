/** Reads what Kafka Streams encodes in a member's client id. */

import type { Member } from './member.ts';

/** Kafka Streams appends this suffix to the configured client id for each thread. */
export const STREAM_THREAD = /-StreamThread-(\d+)-consumer$/;

export type ThreadIdentity = Pick<Member, 'processId' | 'clientId'>;

/** Returns the `client.id` that the application configured. */
export function configuredClientId(clientId: string): string {
  return clientId.replace(STREAM_THREAD, '');
}

/** The pattern of a process id in Kafka Streams, without anchors. It captures the first eight digits. */
export const PROCESS_UUID: string = '([0-9a-f]{8})(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}';
const UUID = new RegExp(`^${PROCESS_UUID}$`, 'i');

/**
 * Returns the transactional id that a Java stream thread has under exactly-once. The fixed form of the
 * process id leaves one reading, so a member cannot name the id of a group with a longer name.
 */
export function transactionalIdOf(
  groupId: string,
  { processId, clientId }: ThreadIdentity,
): string | undefined {
  const thread = STREAM_THREAD.exec(clientId)?.[1];
  return thread !== undefined && UUID.test(processId)
    ? `${groupId}-${processId}-${thread}`
    : undefined;
}

/** Whether a transactional id has the form that {@link transactionalIdOf} returns. */
export function isThreadTransactionalId(transactionalId: string): boolean {
  return UUID.test(/-(.{36})-\d+$/.exec(transactionalId)?.[1] ?? '');
}

/** Whether a client id is that of a stream thread's producer. */
export function isThreadProducer(clientId: string): boolean {
  return /-StreamThread-\d+-producer$/.test(clientId);
}

/** Every run of a process starts with thread 1. */
export function isFirstThread({ clientId }: ThreadIdentity): boolean {
  return STREAM_THREAD.exec(clientId)?.[1] === '1';
}

/** Whether both are stream threads of one instance, though not necessarily of the same run. */
export function isSameInstance(a: ThreadIdentity, b: ThreadIdentity): boolean {
  return (
    a.processId === b.processId &&
    STREAM_THREAD.test(a.clientId) &&
    STREAM_THREAD.test(b.clientId) &&
    configuredClientId(a.clientId) === configuredClientId(b.clientId)
  );
}

/**
 * Returns two members of one process id that belong to different runs or instances, and so may not
 * share a state directory. The threads of one run have one `client.id` and distinct numbers.
 */
export function findRivals<T extends Pick<Member, 'clientId'>>(
  members: Iterable<T>,
): readonly [T, T] | undefined {
  const byClientId = new Map<string, T>();
  let first: T | undefined;
  for (const member of members) {
    const { clientId } = member;
    if (!STREAM_THREAD.test(clientId)) continue;
    first ??= member;
    if (configuredClientId(clientId) !== configuredClientId(first.clientId)) return [first, member];
    const namesake = byClientId.get(clientId);
    if (namesake !== undefined) return [namesake, member];
    byClientId.set(clientId, member);
  }
  return undefined;
}
