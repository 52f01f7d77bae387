import type { MoveReason, MoveReasons } from '../../machines/model/assignment-analysis.ts';
import type { EncodedLists, TaskNumbering } from '../../machines/model/encoded-tasks.ts';
import { at } from '../buffer/layout.ts';
import { decodeCustomAssignorReason, decodeReason } from './reason-codes.ts';

type ReasonLookup = (partition: number) => MoveReason | undefined;

/** The reason codes of one run (see reason-codes.ts). The arrays must not be modified later. */
type Codes = {
  readonly numbering: TaskNumbering;
  readonly memberIds: readonly string[];
  readonly standbys: EncodedLists;
  /** Indexed by task. */
  readonly activeCodes: Uint8Array;
  /** The code for each entry of `standbys.tasks`, at the same index. */
  readonly standbyCodes: Uint8Array;
  /** Whether a custom assignor produced the assignment. */
  readonly isByModule: boolean;
};

/** Looks up why an assignor run moved a task, decoding the reason only when it is requested. */
export class EncodedReasons implements MoveReasons {
  readonly #codes: Codes;
  readonly #decode: typeof decodeReason;
  #subtopologies: ReadonlyMap<string, number> | undefined;
  #members: ReadonlyMap<string, number> | undefined;

  constructor(codes: Codes) {
    this.#codes = codes;
    this.#decode = codes.isByModule ? decodeCustomAssignorReason : decodeReason;
  }

  forActives(subtopologyId: string): ReasonLookup {
    const { activeCodes } = this.#codes;
    const firstTask = this.#firstTaskOf(subtopologyId);
    if (firstTask === undefined) return noReason;
    return (partition) => this.#decode(activeCodes[firstTask + partition] ?? 0);
  }

  forStandbys(memberId: string, subtopologyId: string): ReasonLookup {
    const { memberIds, standbys, standbyCodes } = this.#codes;
    this.#members ??= new Map(memberIds.map((id, m) => [id, m]));
    const member = this.#members.get(memberId);
    const firstTask = this.#firstTaskOf(subtopologyId);
    if (member === undefined || firstTask === undefined) return noReason;
    const from = at(standbys.start, member);
    const to = at(standbys.start, member + 1);
    return (partition) => {
      const i = binarySearch(firstTask + partition, standbys.tasks, from, to);
      return i === -1 ? undefined : this.#decode(standbyCodes[i] ?? 0);
    };
  }

  #firstTaskOf(subtopologyId: string): number | undefined {
    const { subtopologyIds, base: subtopologyStart } = this.#codes.numbering;
    this.#subtopologies ??= new Map(subtopologyIds.map((id, s) => [id, at(subtopologyStart, s)]));
    return this.#subtopologies.get(subtopologyId);
  }
}

const noReason: ReasonLookup = () => undefined;

/** Returns the index of the task in the sorted range [from, to), or -1. */
function binarySearch(task: number, tasks: Int32Array, from: number, to: number): number {
  let low = from;
  let high = to - 1;
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const value = at(tasks, middle);
    if (value === task) return middle;
    if (value < task) low = middle + 1;
    else high = middle - 1;
  }
  return -1;
}
