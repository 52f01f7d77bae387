import type { MoveReason, MoveReasons } from '../../machines/model/assignment-analysis.ts';
import type { EncodedLists, TaskNumbering } from '../../machines/model/encoded-tasks.ts';
import { at } from '../buffer/layout.ts';
import { decodeCustomAssignorReason, decodeReason } from './reason-codes.ts';

type ReasonLookup = (partition: number) => MoveReason | undefined;

/** What the reasons of one run are read from; nothing of it may change any more. */
type Codes = {
  readonly numbering: TaskNumbering;
  readonly memberIds: readonly string[];
  readonly standbys: EncodedLists;
  /** By task. */
  readonly activeCodes: Uint8Array;
  /** Beside the tasks of `standbys`. */
  readonly standbyCodes: Uint8Array;
  /** A user's own assignor placed the tasks. */
  readonly isByModule: boolean;
};

/** The reasons of a run, in codes until somebody asks. */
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

/** Where a number is in an ascending part of a list; -1: nowhere. */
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
