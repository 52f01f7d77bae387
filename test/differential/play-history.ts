import { ClientView } from './client-view.ts';
import type { HistoryHeader, Step } from './history.ts';
import { classifyExchange, type Difference } from './known-differences.ts';

/** Runs the steps of one history against one server. */
export type Session = {
  /** Creates the topics and group configs listed in the header. */
  setUp(): Promise<void>;
  /** Returns the response in trace format, or undefined for a step that has none. */
  step(step: Step): Promise<unknown>;
  /** Releases the resources that the history used. */
  dispose(): Promise<void>;
};

/** Opens a session with its own group, topics and connections. */
export type OpenSession = (header: HistoryHeader) => Session;

export type Servers = {
  readonly kafka: OpenSession;
  readonly headgate: OpenSession;
  readonly compare: (step: Step, kafka: unknown, headgate: unknown) => readonly Difference[];
};

/** A step whose responses have an unexplained difference. */
export type Divergence = {
  /** The zero-based index of the step. */
  readonly index: number;
  readonly step: Step;
  readonly kafka: unknown;
  readonly headgate: unknown;
  readonly differences: readonly Difference[];
};

export type Outcome = {
  /** The executed steps, with Kafka's responses. */
  readonly steps: readonly Step[];
  readonly divergence: Divergence | undefined;
  /** How often each explanation or stop condition applied, by name. */
  readonly explained: ReadonlyMap<string, number>;
};

/** A source of steps, either generated or fixed. */
export type Script = {
  next(): Step | undefined;
  observe(step: Step, response: unknown): void;
};

/** Returns a script that replays fixed steps. */
export function scriptOf(steps: readonly Step[]): Script {
  const left = [...steps];
  return { next: () => left.shift(), observe: () => {} };
}

/** Runs a history on both servers in lockstep, until a divergence or a stop condition. */
export async function playHistory(
  servers: Servers,
  header: HistoryHeader,
  script: Script,
): Promise<Outcome> {
  const kafka = servers.kafka(header);
  const headgate = servers.headgate(header);
  const view = new ClientView(header);
  const steps: Step[] = [];
  const explained = new Map<string, number>();
  try {
    await Promise.all([kafka.setUp(), headgate.setUp()]);
    for (let step = script.next(); step !== undefined; step = script.next()) {
      const [response, actual] = await Promise.all([kafka.step(step), headgate.step(step)]);
      steps.push(response === undefined ? step : { ...step, answer: response });
      const exchange = { step, kafka: response, headgate: actual, before: view };
      const { notes, unexplained, isOver } = classifyExchange(exchange, () =>
        servers.compare(step, response, actual),
      );
      for (const name of notes) explained.set(name, (explained.get(name) ?? 0) + 1);
      if (unexplained.length > 0) {
        const index = steps.length - 1;
        const divergence = {
          index,
          step,
          kafka: response,
          headgate: actual,
          differences: unexplained,
        };
        return { steps, divergence, explained };
      }
      if (isOver) break;
      view.observe(step, response);
      script.observe(step, response);
    }
    return { steps, divergence: undefined, explained };
  } finally {
    await Promise.all([kafka.dispose(), headgate.dispose()]);
  }
}
