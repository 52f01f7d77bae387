import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { RequestInput, RequestOf, ResponseOf } from '../../wire/apis.ts';
import type { StateCallbacks, TaskProgress } from '../client-api.js';
import { OFFSET_MAX } from '../offsets.ts';
import { taskId } from '../tasks.ts';
import { invalidArgument, rejectUnknownOptions, requireInteger } from '../validate.ts';
import type { Claims } from './claims.ts';
import type { MemberTopology } from './member-topology.ts';

/** A list that is absent or null is unchanged. */
export type OffsetReport = Pick<
  RequestInput<'StreamsGroupHeartbeat'>,
  'taskOffsets' | 'taskEndOffsets'
>;

type TaskOffset = NonNullable<RequestOf<'StreamsGroupHeartbeat'>['taskOffsets']>[number];
type Lists = { readonly taskOffsets: TaskOffset[]; readonly taskEndOffsets: TaskOffset[] };

/** Stands for an offset or an end offset that is not known yet. */
const UNKNOWN = OFFSET_MAX;
/** Keeps a report far below the size at which the coordinator rejects the heartbeat. */
const DISK_TASKS_MAX = 10_000;
/** A coordinator can lose the offsets in a failover that the member does not notice. */
const REPEAT_MS = 60_000;
const PROGRESS_KEYS = ['subtopologyId', 'partition', 'offset', 'endOffset'];

/**
 * Decides which task offsets a heartbeat carries, by the rules of Kafka's Java client.
 *
 * A report is due after a join, an error or a change of tasks, after the task offset interval, and
 * while a warm-up is caught up. It has only the lists that have changed. Replicas and restoring
 * active tasks are in both lists, state on disk has no end offset, and running tasks are omitted.
 */
export class OffsetReporter {
  readonly #state: Pick<StateCallbacks, 'offsets'>;
  readonly #topology: MemberTopology;
  readonly #warn: (message: string) => void;
  #intervalMs = 0;
  #acceptableLag = -1n;
  #last: (Lists & { readonly sentMs: number; readonly completeMs: number }) | undefined;
  #lastRoles = '';
  #hasRead = false;
  #hasWarned = false;

  constructor(
    state: Pick<StateCallbacks, 'offsets'>,
    topology: MemberTopology,
    warn: (message: string) => void,
  ) {
    this.#state = state;
    this.#topology = topology;
    this.#warn = warn;
  }

  configure(response: ResponseOf<'StreamsGroupHeartbeat'>): void {
    this.#intervalMs = response.taskOffsetIntervalMs;
    this.#acceptableLag = response.acceptableRecoveryLag;
  }

  /** Makes the next report complete. */
  reset(): void {
    this.#last = undefined;
  }

  /** Throws if the first call of `offsets` throws or does not return an array. */
  next(started: Claims, nowMs: number): OffsetReport {
    const last = this.#last;
    const progress = this.#read();
    const lists = toLists(started, progress);
    const roles = [...started].map(([id, { role }]) => `${id} ${role}`).join();
    const hasNewRoles = roles !== this.#lastRoles;
    this.#lastRoles = roles;
    if (last === undefined || nowMs - last.completeMs >= Math.max(REPEAT_MS, this.#intervalMs)) {
      this.#last = { ...lists, sentMs: nowMs, completeMs: nowMs };
      return lists;
    }
    const isWarm = [...progress].some(
      ([id, { offset, endOffset }]) =>
        started.get(id)?.role === 'warmup' &&
        endOffset !== undefined &&
        endOffset - offset <= this.#acceptableLag,
    );
    if (!hasNewRoles && !isWarm && nowMs - last.sentMs < this.#intervalMs) return {};
    const { taskOffsets, taskEndOffsets } = lists;
    const changed = {
      ...(!isDeepStrictEqual(taskOffsets, last.taskOffsets) && { taskOffsets }),
      ...(!isDeepStrictEqual(taskEndOffsets, last.taskEndOffsets) && { taskEndOffsets }),
    };
    if (Object.keys(changed).length > 0) this.#last = { ...last, ...changed, sentMs: nowMs };
    return changed;
  }

  /** Returns the valid entries by task id, and warns once for each period with problems. */
  #read(): ReadonlyMap<string, TaskProgress> {
    const progress = new Map<string, TaskProgress>();
    const problems: unknown[] = [];
    try {
      const entries = this.#callOffsets();
      const seen = new Set<string>();
      for (const entry of entries) {
        try {
          const id = this.#identify(entry);
          if (seen.has(id)) {
            progress.delete(id);
            throw new TypeError(`Task ${id} is listed twice`);
          }
          seen.add(id);
          this.#validateOffsets(id, entry);
          progress.set(id, entry);
        } catch (error) {
          problems.push(error);
        }
      }
    } catch (error) {
      if (!this.#hasRead) throw error;
      problems.push(error);
    }
    this.#hasRead = true;
    if (problems.length > 0 && !this.#hasWarned)
      this.#warn(`Cannot report all offsets of state.offsets(): ${errorMessage(problems[0])}`);
    this.#hasWarned = problems.length > 0;
    return progress;
  }

  #callOffsets(): readonly TaskProgress[] {
    const entries = this.#state.offsets();
    if (Array.isArray(entries)) return entries;
    // The rejection of an asynchronous function would be unhandled and end the process.
    Promise.resolve(entries).catch(() => {});
    throw invalidArgument('result of state.offsets()', entries, 'an array');
  }

  #identify(entry: TaskProgress): string {
    rejectUnknownOptions(entry, PROGRESS_KEYS, 'entry');
    const { subtopologyId, partition } = entry;
    if (!this.#topology.isStateful(subtopologyId))
      throw invalidArgument('subtopologyId', subtopologyId, 'the id of a stateful subtopology');
    requireInteger('partition', partition, 0);
    return taskId(subtopologyId, partition);
  }

  #validateOffsets(id: string, { offset, endOffset }: TaskProgress): void {
    requireOffset(`offset of task ${id}`, offset);
    if (endOffset === undefined) return;
    requireOffset(`endOffset of task ${id}`, endOffset);
    // An end offset may be slightly out of date. State that is far beyond it belongs to another
    // changelog, and the coordinator would take it for caught up.
    if (this.#acceptableLag >= 0n && offset - endOffset > this.#acceptableLag)
      throw invalidArgument(`offset of task ${id}`, offset, `at most its endOffset, ${endOffset}`);
  }
}

function requireOffset(name: string, value: bigint): void {
  if (typeof value === 'bigint' && value >= 0n && value < UNKNOWN) return;
  throw invalidArgument(name, value, `a bigint from 0 to ${UNKNOWN - 1n}`);
}

function toLists(started: Claims, progress: ReadonlyMap<string, TaskProgress>): Lists {
  const lists: Lists = { taskOffsets: [], taskEndOffsets: [] };
  for (const [id, { task, role }] of started) {
    const { subtopologyId, partition } = task;
    const { offset = UNKNOWN, endOffset } = progress.get(id) ?? {};
    if (role === 'active' && (endOffset === undefined || offset >= endOffset)) continue;
    lists.taskOffsets.push({ subtopologyId, partition, offset });
    lists.taskEndOffsets.push({ subtopologyId, partition, offset: endOffset ?? UNKNOWN });
  }
  const onDisk = [...progress].filter(([id]) => !started.has(id)).slice(0, DISK_TASKS_MAX);
  for (const [, { subtopologyId, partition, offset }] of onDisk)
    lists.taskOffsets.push({ subtopologyId, partition, offset });
  return lists;
}
