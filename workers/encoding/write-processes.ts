/**
 * Encodes a group's processes and their rack-aware tags for an assignor run.
 * workers/buffer/layout.ts describes the arrays.
 */

import type { KeyValue } from '../../machines/model/topology.ts';
import { at, type Workspace } from '../buffer/layout.ts';
import type { MemberEntry, ProcessEntry } from './member-entry.ts';
import type { ProblemView } from './problem-view.ts';

/** Numbers the processes, and writes each member's process and each process's members. */
export function writeProcesses(
  { processOf, processStart, processMember, processCapacity, indexInProcess }: Workspace,
  members: readonly MemberEntry[],
  processes: readonly ProcessEntry[],
  { orderWithinProcess }: ProblemView,
): void {
  let start = 0;
  for (let p = 0; p < processes.length; p++) {
    const process = processes[p] as ProcessEntry;
    process.number = p;
    processStart[p] = start;
    processCapacity[p] = process.memberCount;
    start += process.memberCount;
  }
  processStart[processes.length] = start;
  // Use each start offset as its process's write cursor. The following loop restores it.
  for (let m = 0; m < members.length; m++) {
    const p = (members[m] as MemberEntry).process.number;
    const index = at(processStart, p);
    processOf[m] = p;
    processMember[index] = m;
    processStart[p] = index + 1;
  }
  for (let p = processes.length - 1; p >= 0; p--) {
    const from = at(processStart, p) - at(processCapacity, p);
    processStart[p] = from;
    if (orderWithinProcess !== undefined) {
      const processMembers = Array.from(
        processMember.subarray(from, from + at(processCapacity, p)),
        (m) => {
          return { id: (members[m] as MemberEntry).id, m };
        },
      );
      processMember.set(
        orderWithinProcess(processMembers).map(({ m }) => m),
        from,
      );
    }
    for (let index = 0; index < at(processCapacity, p); index++) {
      indexInProcess[at(processMember, from + index)] = index;
    }
  }
}

/** The rack-aware tags of all processes. */
type EncodedTags = {
  /**
   * A row per process and a column per tag key: the number of the value, or -1 if it is missing.
   */
  readonly values: readonly number[];
  /**
   * Each process's tag group; processes with equal values share one. Undefined if there are no tag
   * keys.
   */
  readonly groups: Int32Array | undefined;
  readonly groupCount: number;
};

/**
 * Encodes the tags of each process. All members of a process are expected to have the same tags, so
 * only the first member is read.
 */
export function encodeTags(
  members: readonly MemberEntry[],
  processes: readonly ProcessEntry[],
  tagKeys: readonly string[],
): EncodedTags {
  if (tagKeys.length === 0) return { values: [], groups: undefined, groupCount: 1 };
  const groups = new Int32Array(processes.length);
  const tagsByProcess = new Map<ProcessEntry, readonly KeyValue[]>();
  for (const { member, process } of members) {
    if (!tagsByProcess.has(process)) tagsByProcess.set(process, member.clientTags);
  }
  const valueNumbers = tagKeys.map(() => new Map<string, number>());
  const groupNumbers = new Map<string, number>();
  const values: number[] = [];
  processes.forEach((process, p) => {
    const tags = tagsByProcess.get(process) ?? [];
    const tuple = tagKeys.map((key, k) => {
      const value = tags.find((tag) => tag.key === key)?.value;
      return value === undefined ? -1 : intern(value, valueNumbers[k] as Map<string, number>);
    });
    values.push(...tuple);
    groups[p] = intern(tuple.join(), groupNumbers);
  });
  return { values, groups, groupCount: groupNumbers.size };
}

function intern(text: string, numbers: Map<string, number>): number {
  const number = numbers.get(text) ?? numbers.size;
  numbers.set(text, number);
  return number;
}
