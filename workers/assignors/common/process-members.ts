import { at, type Workspace } from '../../buffer/layout.ts';

/**
 * Finds the member of a process with the fewest tasks. Ties go to the lowest member number.
 *
 * Each process has a monotone bucket queue, like a `LoadQueue` without marks or removal. Its window
 * lists the members at the lowest count (the level). The window is reused for the next level until
 * that level reaches the count of a member outside it.
 */
export class ProcessMembers {
  readonly #oneMemberPerProcess: boolean;
  readonly #count: Int32Array;
  readonly #member: Int32Array;
  readonly #start: Int32Array;
  /** Laid out like `processMember`. The unread range of a process is [#head, #end). */
  readonly #window: Int32Array;
  readonly #head: Int32Array;
  readonly #end: Int32Array;
  readonly #level: Int32Array;
  /** Per process: a lower bound on the count of every member outside the window. */
  readonly #outsideMin: Int32Array;

  /** The caller may increase `workspace.count` at any time. After a decrease, it must call {@link reset}. */
  constructor(workspace: Workspace) {
    this.#count = workspace.count;
    this.#member = workspace.processMember;
    this.#start = workspace.processStart;
    this.#window = workspace.processWindow;
    this.#head = workspace.processWindowHead;
    this.#end = workspace.processWindowEnd;
    this.#level = workspace.processLevel;
    this.#outsideMin = workspace.processOutsideMin;
    this.#oneMemberPerProcess = workspace.size.members === workspace.size.processes;
    this.reset();
  }

  reset(): void {
    if (this.#oneMemberPerProcess) return;
    this.#head.set(this.#start.subarray(0, this.#head.length));
    this.#end.set(this.#head);
    this.#level.fill(0);
    this.#outsideMin.fill(0);
  }

  /**
   * Returns the member of the process with the fewest tasks. A member with a stale topology is
   * returned only if all members of the process are stale.
   */
  leastLoaded(process: number): number {
    if (this.#oneMemberPerProcess) return this.#member[process] as number;
    const head = this.#head;
    const window = this.#window;
    const count = this.#count;
    const end = this.#end[process] as number;
    const level = this.#level[process] as number;
    for (let i = head[process] as number; i < end; i++) {
      const member = window[i] as number;
      if (count[member] !== level) continue;
      head[process] = i;
      return member;
    }
    return this.#advanceLevel(process, at(this.#start, process));
  }

  #advanceLevel(process: number, start: number): number {
    const next = at(this.#level, process) + 1;
    if (next >= at(this.#outsideMin, process)) return this.#rebuildWindow(process, start);
    this.#level[process] = next;
    this.#head[process] = start;
    return this.leastLoaded(process);
  }

  #rebuildWindow(process: number, start: number): number {
    let level = INT32_MAX;
    let outsideMin = INT32_MAX;
    let end = start;
    for (let i = start; i < at(this.#start, process + 1); i++) {
      const member = at(this.#member, i);
      const count = at(this.#count, member);
      if (count < level) {
        outsideMin = level;
        level = count;
        end = start;
      } else if (count > level) {
        if (count < outsideMin) outsideMin = count;
        continue;
      }
      this.#window[end++] = member;
    }
    this.#head[process] = start;
    this.#end[process] = end;
    this.#level[process] = level;
    this.#outsideMin[process] = outsideMin;
    return at(this.#window, start);
  }
}

const INT32_MAX = 2 ** 31 - 1;
