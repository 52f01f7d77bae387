/**
 * A *life* is an application and what a team does to it. Every selection of a life's steps is a life
 * too, because each step first starts or stops the application if it needs to.
 */

import { SeededRandom } from '../../support/seeded-random.ts';

/** The coordinator of the run on Headgate. It is classic before a migration, and after one back. */
export type Mode = (typeof MODES)[number];
const MODES = ['classic', 'gateway', 'direct'] as const;

/** A version of the topology, which `LifeCatalogue.java` builds. */
export type Application = {
  /** The kind of the busy store, which counts each key's records. */
  readonly store: 'plain' | 'window' | 'memory' | 'wrapped';
  /** Null if Kafka Streams generates the busy store's name. */
  readonly storeName: string | null;
  readonly isLogged: boolean;
  readonly repartition: 'none' | 'named' | 'unnamed';
  /** Whether it has a quiet store, whose rows change only now and then. */
  readonly hasMarks: boolean;
  readonly hasTable: boolean;
  /** Whether the table's input is its changelog. */
  readonly isOptimized: boolean;
  readonly hasGlobal: boolean;
  readonly hasFilter: boolean;
  /** Whether it has a further store, which has no output. */
  readonly hasSpare: boolean;
};

export type Change = 'filter' | 'spare' | 'name' | 'optimization' | 'rollback';
export type Disk = 'kept' | 'old' | 'empty';

export type Action =
  | { readonly kind: 'restart'; readonly by: 'stop' | 'kill' | 'drain'; readonly disk: Disk }
  | { readonly kind: 'scale'; readonly disk: Exclude<Disk, 'kept'> }
  | { readonly kind: 'compact' }
  | { readonly kind: 'restartServer'; readonly server: 'Headgate' | 'the broker' }
  | { readonly kind: 'migrate'; readonly to: Mode }
  | { readonly kind: 'stop'; readonly disk: Disk }
  | { readonly kind: 'longStop'; readonly beyond: 'offsets' | 'tombstones' }
  | { readonly kind: 'reset'; readonly by: 'commands' | 'toolOnHeadgate' | 'toolOnBrokers' }
  | { readonly kind: 'skip'; readonly what: 'record' | 'backlog'; readonly isOnBrokers: boolean }
  | { readonly kind: 'deploy'; readonly change: Change; readonly isRolling: boolean }
  | { readonly kind: 'addPartitions' }
  | {
      readonly kind: 'deleteTopic';
      readonly topic: 'busy changelog' | 'quiet changelog' | 'repartition topic' | 'input';
      readonly isRunning: boolean;
    };

export type Step = Action & {
  /** The step's position in the life of its seed, from 1. */
  readonly number: number;
  /** Whether the next step follows in the same stop, if this one leaves the application stopped. */
  readonly staysStopped: boolean;
  /** What the input after the step does to the rows of the quiet store and the tables. */
  readonly rows: 'put' | 'delete' | undefined;
  /** The way out that the team prefers if the step ends in a refusal. */
  readonly wayOut: 'accept' | 'reset' | 'undo';
};

export type Life = {
  readonly seed: number;
  readonly guarantee: 'at-least-once' | 'exactly-once';
  readonly mode: Mode;
  readonly instances: 1 | 2;
  readonly standbys: 0 | 1;
  readonly isStatic: boolean;
  readonly application: Application;
  readonly steps: readonly Step[];
};

/** Whether a seed's life may restart a server or let offsets expire, which would change other lives. */
export function hasOwnServers(seed: number): boolean {
  return seed % 4 === 0;
}

class Chance extends SeededRandom {
  percent(share: number): boolean {
    return this.below(100) < share;
  }

  pick<const T>(...choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }
}

export function generateLife(seed: number): Life {
  const chance = new Chance(seed);
  const application = generateApplication(chance);
  const firstMode = chance.pick('direct', 'direct', 'direct', 'gateway', 'gateway', 'classic');
  let mode: Mode = firstMode;
  const actions: Action[] = [];
  for (const length = 6 + chance.below(7); actions.length < length;) {
    const action = generateAction(chance, application, mode, hasOwnServers(seed));
    if (action.kind === 'migrate') mode = action.to;
    // All lives of a batch wait for the one restart of their broker.
    if (!restartsBroker(action) || !actions.some(restartsBroker)) actions.push(action);
  }
  return {
    seed,
    guarantee: chance.pick('at-least-once', 'at-least-once', 'exactly-once'),
    mode: firstMode,
    instances: chance.pick(1, 2),
    standbys: chance.pick(0, 0, 1),
    isStatic: chance.percent(25),
    application,
    steps: actions.map((action, index) => ({
      ...action,
      number: index + 1,
      staysStopped: chance.percent(50),
      rows: chance.pick(undefined, undefined, 'put', 'delete'),
      wayOut: chance.pick('accept', 'accept', 'reset', 'undo'),
    })),
  };
}

export function needsRunningApplication({ kind }: Step): boolean {
  return kind === 'restart' || kind === 'scale' || kind === 'compact' || kind === 'migrate';
}

/** Whether a step is certain to stop all instances. */
export function stopsAll(step: Step): boolean {
  if (step.kind === 'deploy') return !step.isRolling;
  if (step.kind === 'deleteTopic') return !(step.isRunning && step.topic === 'busy changelog');
  return (
    step.kind === 'migrate' || !(needsRunningApplication(step) || step.kind === 'restartServer')
  );
}

/** Whether an application that a step has left stopped starts only after the next one. */
export function staysStopped(step: Step, next: Step | undefined): boolean {
  return (
    step.staysStopped &&
    step.kind !== 'migrate' &&
    next !== undefined &&
    !needsRunningApplication(next)
  );
}

function restartsBroker(action: Action): boolean {
  return action.kind === 'restartServer' && action.server === 'the broker';
}

function generateApplication(chance: Chance): Application {
  const store = chance.pick('plain', 'plain', 'plain', 'window', 'memory', 'wrapped', 'wrapped');
  // A store in memory without a changelog would end its life at the first restart.
  const isLogged = store === 'memory' || chance.percent(store === 'wrapped' ? 50 : 85);
  const mayBeUnnamed = isLogged && (store === 'plain' || store === 'window');
  const hasTable = chance.percent(40);
  return {
    store,
    storeName: mayBeUnnamed && chance.percent(50) ? null : 'counts',
    isLogged,
    repartition: chance.pick('none', 'none', 'named', 'unnamed'),
    hasMarks: chance.percent(65),
    hasTable,
    isOptimized: hasTable && chance.percent(50),
    hasGlobal: chance.percent(30),
    hasFilter: false,
    hasSpare: false,
  };
}

function generateAction(
  chance: Chance,
  application: Application,
  mode: Mode,
  hasOwnServers: boolean,
): Action {
  const disk = () => chance.pick('kept', 'kept', 'kept', 'old', 'empty');
  const restart = (): Action => ({
    kind: 'restart',
    by: chance.pick('stop', 'stop', 'kill', 'kill', 'drain'),
    disk: disk(),
  });
  // No coordinator can see the name of a store without a changelog.
  const name = application.isLogged ? 'name' : 'filter';
  const optimization = application.hasTable ? 'optimization' : 'filter';
  const deploy = (): Action => ({
    kind: 'deploy',
    change: chance.pick('filter', 'filter', 'spare', name, name, optimization, 'rollback'),
    isRolling: chance.percent(40),
  });
  const topics = [
    application.isLogged && ('busy changelog' as const),
    application.hasMarks && ('quiet changelog' as const),
    application.repartition !== 'none' && ('repartition topic' as const),
  ].filter((topic) => topic !== false);
  const weighted: readonly (readonly [weight: number, create: () => Action])[] = [
    [24, restart],
    [5, () => ({ kind: 'scale', disk: chance.pick('old', 'empty') })],
    [10, () => ({ kind: 'compact' })],
    // Headgate has no part in a step under the classic protocol, so an application soon leaves it.
    [
      mode === 'classic' ? 120 : 5,
      () => ({ kind: 'migrate', to: chance.pick(...MODES.filter((other) => other !== mode)) }),
    ],
    [7, () => ({ kind: 'stop', disk: disk() })],
    [2, () => ({ kind: 'longStop', beyond: 'tombstones' })],
    [6, () => ({ kind: 'reset', by: chance.pick('commands', 'toolOnHeadgate', 'toolOnBrokers') })],
    [
      11,
      () => ({
        kind: 'skip',
        what: chance.pick('record', 'record', 'backlog'),
        isOnBrokers: chance.percent(50),
      }),
    ],
    [17, deploy],
    [2, () => ({ kind: 'addPartitions' })],
    [
      9,
      () => ({
        kind: 'deleteTopic',
        topic: chance.pick(...topics, 'input'),
        isRunning: chance.percent(25),
      }),
    ],
    [hasOwnServers ? 12 : 0, () => ({ kind: 'longStop', beyond: 'offsets' })],
    [
      hasOwnServers ? 20 : 0,
      () => ({ kind: 'restartServer', server: chance.pick('Headgate', 'the broker') }),
    ],
  ];
  return chance.pick(...weighted.flatMap(([weight, create]) => Array(weight).fill(create)))();
}
