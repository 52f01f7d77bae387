import type { KeyValue } from '../../machines/model/topology.ts';
import { at, type Workspace } from '../buffer/layout.ts';
import type { MemberEntry, ProcessEntry } from './member-entry.ts';
import type { ProblemView } from './problem-view.ts';

/** Numbers the processes, and writes each member's process and each process's members. */
export function writeProcesses(
  { procOf, procStart, procMember, procCapacity, indexInProcess }: Workspace,
  members: readonly MemberEntry[],
  processes: readonly ProcessEntry[],
  { orderWithinProcess }: ProblemView,
): void {
  let start = 0;
  for (let p = 0; p < processes.length; p++) {
    const process = processes[p] as ProcessEntry;
    process.number = p;
    procStart[p] = start;
    procCapacity[p] = process.memberCount;
    start += process.memberCount;
  }
  procStart[processes.length] = start;
  // Use each start offset as its process's write cursor. The following loop restores it.
  for (let m = 0; m < members.length; m++) {
    const p = (members[m] as MemberEntry).process.number;
    const index = at(procStart, p);
    procOf[m] = p;
    procMember[index] = m;
    procStart[p] = index + 1;
  }
  for (let p = processes.length - 1; p >= 0; p--) {
    const from = at(procStart, p) - at(procCapacity, p);
    procStart[p] = from;
    if (orderWithinProcess !== undefined) {
      const processMembers = Array.from(
        procMember.subarray(from, from + at(procCapacity, p)),
        (m) => {
          return { id: (members[m] as MemberEntry).id, m };
        },
      );
      procMember.set(
        orderWithinProcess(processMembers).map(({ m }) => m),
        from,
      );
    }
    for (let index = 0; index < at(procCapacity, p); index++) {
      indexInProcess[at(procMember, from + index)] = index;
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

/** Encodes each process's tags, taken from its first member. Its members are expected to agree. */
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
