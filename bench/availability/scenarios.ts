/** What a scenario can do to its application. */
export type Steps = {
  start(instance: string): Promise<void>;
  /** Stops an instance gracefully, after a drain if the arm has one. */
  stop(instance: string): Promise<void>;
  /** Stops the victim between its offset commit and the end of its transaction. */
  holdVictimInTransaction(): Promise<void>;
  killVictims(): void;
  /** Starts the killed victims on their disks, in a new JVM that can be killed again. */
  restartVictims(): Promise<void>;
  /** Suspends the victims. Like a failed host, they fall silent and close no connection. */
  freezeVictims(): void;
  thawVictims(): void;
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
  /** These instances run in a separate JVM, so that they can be killed or frozen. */
  readonly victims?: readonly string[];
  /** These of the 12 tasks get ten times the input once the measurement starts. */
  readonly hotTasks?: readonly number[];
  /** The longest measurement, if the scenario needs more than the usual time. */
  readonly capS?: number;
  act(steps: Steps): unknown;
};

const DOWN_S = 10;
const RESTART_S = 5;
const READY_S = 15;
/**
 * A third of the default heartbeat interval. The other instances hear of a stop at their next
 * heartbeat, so stops that are a whole number of intervals apart would all be lucky or all unlucky.
 */
const STAGGER_S = 5 / 3;
/** With a 30 s load window, there is time for two swaps and then two windows without a move. */
const SKEW_S = 180;
const RETURN_S = 15;
const REPEATED = { failures: 4, upS: 20, frozenS: 20 };
const THREE = ['a', 'b', 'c'];
const TEN = [...'abcdefghij'];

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

/** Kills an instance, and starts it on the same disk after this time. */
function killFor(seconds: number): Scenario {
  return {
    instances: THREE,
    victims: ['a'],
    async act(steps) {
      steps.killVictims();
      await steps.wait(seconds);
      await steps.start('a');
    },
  };
}

async function freezeFor(steps: Steps, seconds: number): Promise<void> {
  steps.freezeVictims();
  await steps.wait(seconds);
  steps.thawVictims();
}

const LARGE_FAILURE: Scenario = {
  instances: TEN,
  tasks: 40,
  standbys: 1,
  act: (steps) => steps.freezeVictims(),
};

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
  'large-deployment': { ...deployment(TEN), tasks: 40 },
  'rolling-restart': {
    instances: THREE,
    async act(steps) {
      for (const name of THREE) {
        if (name !== 'a') await steps.wait(READY_S + STAGGER_S);
        await steps.stop(name);
        await steps.wait(DOWN_S);
        await steps.start(name);
        await steps.running(name);
      }
    },
  },
  kill: { instances: THREE, standbys: 1, victims: ['a'], act: (steps) => steps.killVictims() },
  freeze: { instances: THREE, standbys: 1, victims: ['a'], act: (steps) => steps.freezeVictims() },
  'large-freeze': { ...LARGE_FAILURE, victims: ['a'] },
  'large-host-failure': { ...LARGE_FAILURE, victims: THREE },
  'freeze-and-replace': {
    instances: THREE,
    victims: ['a'],
    async act(steps) {
      steps.freezeVictims();
      await steps.wait(DOWN_S);
      await steps.start('a2');
    },
  },
  'freeze-and-thaw': { instances: THREE, victims: ['a'], act: (steps) => freezeFor(steps, DOWN_S) },
  'repeated-freezes': {
    instances: THREE,
    victims: ['a'],
    async act(steps) {
      for (let failure = 0; failure < REPEATED.failures; failure++) {
        await freezeFor(steps, REPEATED.frozenS);
        await steps.wait(REPEATED.upS);
      }
    },
  },
  'crash-loop': {
    instances: THREE,
    victims: ['a'],
    async act(steps) {
      for (let failure = 0; failure < REPEATED.failures; failure++) {
        steps.killVictims();
        await steps.wait(DOWN_S);
        // The wait includes the start, so that all groups of a batch reach the next kill together.
        await Promise.all([steps.restartVictims(), steps.wait(REPEATED.upS)]);
      }
    },
  },
  'kill-and-restart': killFor(RESTART_S),
  'kill-and-return': killFor(RETURN_S),
  'kill-in-transaction': {
    instances: THREE,
    standbys: 1,
    isExactlyOnce: true,
    victims: ['a'],
    async act(steps) {
      await steps.holdVictimInTransaction();
      steps.killVictims();
    },
  },
  'kill-during-scale-out': {
    instances: ['a', 'b'],
    standbys: 1,
    victims: ['a'],
    async act(steps) {
      await Promise.all([steps.start('c'), steps.wait(READY_S)]);
      steps.killVictims();
    },
  },
  skew: { instances: THREE, hotTasks: [0, 1, 6], act: (steps) => steps.wait(SKEW_S) },
};
