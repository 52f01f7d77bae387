/** What a scenario can do to its application. */
export type Steps = {
  start(instance: string): Promise<void>;
  /** Stops an instance gracefully, after a drain if the arm has one. */
  stop(instance: string): Promise<void>;
  /** Stops the victim between its offset commit and the end of its transaction. */
  holdVictimInTransaction(): Promise<void>;
  killVictim(): void;
  /** Stops the victim for good. Like a failed host, it falls silent and closes no connection. */
  freezeVictim(): void;
  wait(seconds: number): Promise<unknown>;
  running(instance: string): Promise<unknown>;
  /** Waits until the example Deployment would count the instance as available. */
  available(instance: string): Promise<unknown>;
  /** Waits until the tasks are evenly spread, and each has a caught-up standby if the arm has standbys. */
  balanced(): Promise<unknown>;
  othersFinished(): Promise<unknown>;
};

/** A scenario starts from a balanced group of `instances`. */
export type Scenario = {
  readonly instances: readonly string[];
  /** The number of stateful tasks, if it is not the usual 12. */
  readonly tasks?: number;
  /** The waits and the drain's timeout are those of an example Deployment. */
  readonly isDeployment?: true;
  readonly standbys?: number;
  readonly isExactlyOnce?: true;
  /** This instance runs in a separate JVM, so that it can be killed or frozen. */
  readonly victim?: string;
  /** These of the 12 tasks get ten times the input once the measurement starts. */
  readonly hotTasks?: readonly number[];
  /** The longest measurement, if the scenario needs more than the usual time. */
  readonly capS?: number;
  act(steps: Steps): unknown;
};

const DOWN_S = 10;
const RESTART_S = 5;
const READY_S = 15;
/** With a 30 s load window, there is time for two swaps and then two windows without a move. */
const SKEW_S = 180;
const THREE = ['a', 'b', 'c'];

/** Starts an instance with an empty disk, and stops the old one when the new one is ready. */
async function replace(steps: Steps, name: string): Promise<void> {
  await steps.start(`${name}2`);
  await steps.running(`${name}2`);
  await steps.wait(READY_S);
  await steps.stop(name);
}

/** A Kubernetes Deployment does not wait for a terminating pod, so the stops overlap. */
function deployment(instances: readonly string[]): Scenario {
  return {
    instances,
    isDeployment: true,
    capS: 1800,
    async act(steps) {
      const stops: Promise<void>[] = [];
      for (const name of instances) {
        await steps.start(`${name}2`);
        await steps.available(`${name}2`);
        const stop = steps.stop(name);
        // A failure is reported below, and must not end the process as an unhandled rejection first.
        stop.catch(() => {});
        stops.push(stop);
      }
      await Promise.all(stops);
    },
  };
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  steady: { instances: THREE, act: (steps) => steps.othersFinished() },
  'scale-out': { instances: ['a', 'b'], act: (steps) => steps.start('c') },
  'scale-in': { instances: THREE, act: (steps) => steps.stop('c') },
  replace: { instances: THREE, act: (steps) => replace(steps, 'c') },
  surge: {
    instances: THREE,
    async act(steps) {
      for (const name of THREE) await replace(steps, name);
    },
  },
  'patient-surge': {
    instances: THREE,
    capS: 1800,
    async act(steps) {
      for (const name of THREE) {
        await steps.start(`${name}2`);
        await steps.balanced();
        await steps.stop(name);
      }
    },
  },
  deployment: deployment(THREE),
  'large-deployment': { ...deployment([...'abcdefghij']), tasks: 40 },
  'rolling-restart': {
    instances: THREE,
    async act(steps) {
      for (const name of THREE) {
        if (name !== 'a') await steps.wait(READY_S);
        await steps.stop(name);
        await steps.wait(DOWN_S);
        await steps.start(name);
        await steps.running(name);
      }
    },
  },
  kill: { instances: THREE, standbys: 1, victim: 'a', act: (steps) => steps.killVictim() },
  freeze: { instances: THREE, standbys: 1, victim: 'a', act: (steps) => steps.freezeVictim() },
  'kill-and-restart': {
    instances: THREE,
    victim: 'a',
    async act(steps) {
      steps.killVictim();
      await steps.wait(RESTART_S);
      await steps.start('a');
    },
  },
  'kill-in-transaction': {
    instances: THREE,
    standbys: 1,
    isExactlyOnce: true,
    victim: 'a',
    async act(steps) {
      await steps.holdVictimInTransaction();
      steps.killVictim();
    },
  },
  'kill-during-scale-out': {
    instances: ['a', 'b'],
    standbys: 1,
    victim: 'a',
    async act(steps) {
      await Promise.all([steps.start('c'), steps.wait(READY_S)]);
      steps.killVictim();
    },
  },
  skew: { instances: THREE, hotTasks: [0, 1, 6], act: (steps) => steps.wait(SKEW_S) },
};
