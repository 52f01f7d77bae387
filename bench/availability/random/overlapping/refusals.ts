/**
 * Finds the protections against lost state that have struck a group. No event deletes a topic, changes
 * a topology, starts a second deployment or lets a changelog expire, so each one is a false alarm.
 *
 * The applications' logs have them all, because the client logs the error or status of every heartbeat.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** A part of each message of Headgate or the library. */
export const REFUSALS = [
  'topic of the group was deleted',
  'To continue without what is lost',
  'Cannot start this topology',
  'Another Headgate deployment',
  'another Headgate deployment',
  'This application cannot be drained',
  'is discarded and restored',
  'It is set aside in',
  'may be stale, but is kept',
];

/** Returns the first line with each refusal of a group, from the JVMs' logs in a folder. */
export function findRefusals(logDir: string, groupId: string): string[] {
  const found = new Map<string, string>();
  for (const file of readdirSync(logDir).filter((name) => name.startsWith('jvm-'))) {
    for (const line of readFileSync(join(logDir, file), 'utf8').split('\n')) {
      const refusal = line.includes(groupId) && REFUSALS.find((text) => line.includes(text));
      if (refusal) found.getOrInsert(refusal, `A healthy group met a refusal, in ${file}: ${line}`);
    }
  }
  return [...found.values()];
}
