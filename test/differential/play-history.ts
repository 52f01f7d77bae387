import { type Difference, judge } from './explained.ts';
import type { HistoryHead, Step } from './history.ts';
import { Picture } from './picture.ts';

/** Runs the steps of one history against one server. */
export type Scene = {
  /** Creates the topics and group configs listed in the header. */
  setUp(): Promise<void>;
  /** Returns the response in trace format, or undefined for a step that has none. */
  step(step: Step): Promise<unknown>;
  /** Releases the resources that the history used. */
  dispose(): Promise<void>;
};

/** Opens a session with its own group, topics and connections. */
export type OpenScene = (head: HistoryHead) => Scene;

export type Servers = {
  readonly real: OpenScene;
  readonly ours: OpenScene;
  readonly compare: (step: Step, real: unknown, ours: unknown) => readonly Difference[];
};

/** A step whose responses have an unexplained difference. */
export type Parting = {
  /** The zero-based index of the step. */
  readonly at: number;
  readonly step: Step;
  readonly real: unknown;
  readonly ours: unknown;
  readonly differences: readonly Difference[];
};

export type Outcome = {
  /** The executed steps, with Kafka's responses. */
  readonly steps: readonly Step[];
  readonly parting: Parting | undefined;
  /** How often each explanation or stop condition applied, by name. */
  readonly explained: ReadonlyMap<string, number>;
};

/** A source of steps, either generated or fixed. */
export type Script = {
  next(): Step | undefined;
  learn(step: Step, answer: unknown): void;
};

/** Returns a script that replays fixed steps. */
export function scriptOf(steps: readonly Step[]): Script {
  const left = [...steps];
  return { next: () => left.shift(), learn: () => {} };
}

/** Runs a history on both servers in lockstep, until a divergence or a stop condition. */
export async function playHistory(
  servers: Servers,
  head: HistoryHead,
  script: Script,
): Promise<Outcome> {
  const real = servers.real(head);
  const ours = servers.ours(head);
  const picture = new Picture(head);
  const steps: Step[] = [];
  const explained = new Map<string, number>();
  try {
    await Promise.all([real.setUp(), ours.setUp()]);
    for (let step = script.next(); step !== undefined; step = script.next()) {
      const [answer, got] = await Promise.all([real.step(step), ours.step(step)]);
      steps.push(answer === undefined ? step : { ...step, answer });
      const exchange = { step, real: answer, ours: got, before: picture };
      const { notes, faults, isOver } = judge(exchange, () => servers.compare(step, answer, got));
      for (const name of notes) explained.set(name, (explained.get(name) ?? 0) + 1);
      if (faults.length > 0) {
        const at = steps.length - 1;
        const parting = { at, step, real: answer, ours: got, differences: faults };
        return { steps, parting, explained };
      }
      if (isOver) break;
      picture.learn(step, answer);
      script.learn(step, answer);
    }
    return { steps, parting: undefined, explained };
  } finally {
    await Promise.all([real.dispose(), ours.dispose()]);
  }
}
