import type { ExceptionId } from '../../../test/support/exceptions.ts';
import {
  type ApplicationCase,
  commitIntervalMs,
  DEFERRED_OPERATORS,
  type DeferredKind,
  GRACE_TICKS,
  isDeferred,
  TICK_MS,
  tasksOf,
} from './application-case.ts';
import { GroupView } from './group-view.ts';
import type { Fault } from './move.ts';
import type { Observation, Output, WindowsClosed } from './observation.ts';
import { excuseOfDeath } from './thread-deaths.ts';

/** A window, a punctuator and the throttling of emissions delay a result that is due. */
const EMISSION_DELAY_TICKS_MAX = 10;
/** The output that tells how far the input has got is committed and read a little later. */
const OBSERVATION_DELAY_TICKS_MAX = 10;

/** The output of one deferred operator for the input of one task. */
type Results = {
  readonly task: string;
  readonly stream: string;
  readonly kind: DeferredKind;
  readonly missing: readonly number[];
  readonly repeated: readonly number[];
};

/** A kill or a listed thread death, which discards the writes of `tasks` that are still buffered. */
type Crash = { readonly at: number; readonly tasks: readonly string[] };

/** Compares the results of each deferred operator with the input offsets up to `lastOffset`. */
export function compareResults(
  spec: ApplicationCase,
  observations: readonly Observation[],
  lastOffset: number,
): Results[] {
  const byStream = new Map<string, number[]>();
  for (const output of observations) {
    if (output.type !== 'output') continue;
    const key = `${output.task} ${output.stream}`;
    const offsets = byStream.get(key) ?? [];
    byStream.set(key, offsets);
    offsets.push(output.offset);
  }
  const expected = Array.from({ length: lastOffset + 1 }, (_, offset) => offset);
  return [...tasksOf(spec)].flatMap(([task, stores]) =>
    stores.flatMap(({ name: stream, kind }) => {
      if (!isDeferred(kind)) return [];
      const seen = new Set<number>();
      const repeated = new Set<number>();
      for (const offset of byStream.get(`${task} ${stream}`) ?? [])
        (seen.has(offset) ? repeated : seen).add(offset);
      const missing = expected.filter((offset) => !seen.has(offset));
      return { task, stream, kind, missing, repeated: [...repeated] };
    }),
  );
}

/**
 * Finds the results that are missing after the windows were closed, and those that exactly-once has
 * repeated. Their order does not matter.
 *
 * @param events Everything but the output, in order.
 */
export function findWrongResults(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
): Fault[] {
  const closed = events.find((event) => event.type === 'windowsClosed');
  const crashes = spec.exactlyOnce ? [] : findCrashes(spec, events);
  const faults: Fault[] = [];
  for (const results of compareResults(spec, outputs, closed?.offset ?? -1)) {
    const add = (verb: string, offsets: readonly number[], excuse?: ExceptionId): void => {
      const subject = `The output "${results.stream}" of task ${results.task}`;
      const text = `${subject} ${verb} the offsets ${formatRanges(offsets)}.`;
      if (offsets.length > 0) faults.push({ text, excuse });
    };
    if (spec.exactlyOnce) add('repeats', results.repeated);
    if (closed === undefined) continue;
    const lostInCrash = results.missing.filter((offset) =>
      crashes.some((crash) => mayHaveDiscarded(spec, crash, results, offset, outputs, closed)),
    );
    const unexplained = results.missing.filter((offset) => !lostInCrash.includes(offset));
    add('lacks', lostInCrash, 'resultLostInCrash');
    add('lacks', unexplained);
  }
  return faults;
}

function findCrashes(spec: ApplicationCase, events: readonly Observation[]): Crash[] {
  const view = new GroupView(spec);
  /** A thread closes its tasks before or after it reports its death. */
  const lastTasks = new Map<string, string[]>();
  const crashes: Crash[] = [];
  for (const event of events) {
    if (event.type === 'kill') crashes.push({ at: event.at, tasks: view.tasksOn(event.name) });
    else if (event.type === 'close' && event.cause === 'revoked') lastTasks.delete(event.thread);
    else if (event.type === 'close')
      lastTasks.set(event.thread, [...(lastTasks.get(event.thread) ?? []), event.task]);
    else if (event.type === 'open') lastTasks.delete(event.thread);
    else if (event.type === 'exception' && excuseOfDeath(spec, event, events) !== undefined) {
      const tasks = [...view.tasksOn(event.thread), ...(lastTasks.get(event.thread) ?? [])];
      crashes.push({ at: event.at, tasks });
    }
    view.apply(event);
  }
  return crashes;
}

/** Whether a result was due between the task's last successful write and the crash. */
function mayHaveDiscarded(
  spec: ApplicationCase,
  crash: Crash,
  { task, kind }: Results,
  offset: number,
  outputs: readonly Output[],
  closed: WindowsClosed,
): boolean {
  const { recordsEmission, waitsForGrace } = DEFERRED_OPERATORS[kind];
  if (!recordsEmission || !crash.tasks.includes(task)) return false;
  const written = outputs.findLast(
    (output) => output.task === task && output.stream === 'input' && output.at <= crash.at,
  );
  const fedOffset = closed.offset - (closed.at - crash.at) / TICK_MS;
  const dueOffset = offset + (waitsForGrace ? GRACE_TICKS : 0);
  const cachedTicks = spec.hasCache ? commitIntervalMs(spec) / TICK_MS : 0;
  return (
    dueOffset >= (written?.offset ?? 0) - cachedTicks - EMISSION_DELAY_TICKS_MAX &&
    dueOffset <= fedOffset + OBSERVATION_DELAY_TICKS_MAX
  );
}

/** Formats offsets as in "3-5, 9". */
function formatRanges(offsets: readonly number[]): string {
  const all = new Set(offsets);
  const firsts = [...all].filter((offset) => !all.has(offset - 1)).sort((a, b) => a - b);
  const ranges = firsts.map((first) => {
    let last = first;
    while (all.has(last + 1)) last++;
    return last === first ? `${first}` : `${first}-${last}`;
  });
  return ranges.join(', ');
}
