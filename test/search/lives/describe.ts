/** Puts a life into plain words. */

import {
  type Application,
  type Change,
  type Disk,
  type Life,
  needsRunningApplication,
  type Step,
  staysStopped,
} from './life.ts';

const MODES = {
  classic: 'under the classic protocol',
  gateway: 'through the gateway',
  direct: 'in direct mode',
};
const DISKS: Readonly<Record<Disk, string>> = {
  kept: 'its disk',
  old: 'a disk that was used before, if there is one',
  empty: 'an empty disk',
};
const CHANGES: Readonly<Record<Change, string>> = {
  filter: 'adds or removes a filter',
  spare: 'adds or removes a named store',
  name: 'names or renames the busy store',
  optimization: "switches the table's optimization",
  rollback: 'is the previous one',
};
const RESETS = {
  commands: "Headgate's commands",
  toolOnHeadgate: "Kafka's tool through Headgate",
  toolOnBrokers: "Kafka's tool on the brokers",
};
const STORE_KINDS = { plain: 'plain', window: 'windowed', memory: 'in-memory', wrapped: 'wrapped' };

export function describeLife(life: Life): string {
  const { guarantee, mode, instances, standbys, isStatic, application, steps } = life;
  const members = `${instances} ${isStatic ? 'static' : 'dynamic'} ${instances === 1 ? 'instance' : 'instances'}`;
  return [
    `An ${guarantee} application starts ${MODES[mode]}, with ${members} and ${standbys === 1 ? 'a' : 'no'} standby.`,
    `It has ${describeApplication(application)}.`,
    ...steps.map((step, index) => `${step.number}. ${describeStep(step, steps[index + 1])}`),
  ].join('\n');
}

function describeApplication(application: Application): string {
  const { store, storeName, isLogged, repartition, hasMarks, hasTable, isOptimized } = application;
  const parts = [
    `a busy ${storeName === null ? 'unnamed' : 'named'} ${STORE_KINDS[store]} store${isLogged ? '' : ' without a changelog'}`,
    repartition !== 'none' && `a repartition topic that is ${repartition}`,
    hasMarks && 'a quiet store',
    hasTable && `a table ${isOptimized ? 'with' : 'without'} optimization`,
    application.hasGlobal && 'a global table',
  ];
  return new Intl.ListFormat('en').format(parts.filter((part) => part !== false));
}

function describeStep(step: Step, next: Step | undefined): string {
  if (staysStopped(step, next) && !needsRunningApplication(step))
    return `${describeAction(step)} A stop lasts into the next step.`;
  const rows = step.rows === undefined ? '' : ` The next input ${step.rows}s rows.`;
  return `${describeAction(step)}${rows}`;
}

function describeAction(step: Step): string {
  switch (step.kind) {
    case 'restart':
      return `An instance is ${{ stop: 'stopped', kill: 'killed', drain: 'drained' }[step.by]}, and starts on ${DISKS[step.disk]}.`;
    case 'scale':
      return `One of two instances stops for good, or a second one starts on ${DISKS[step.disk]}.`;
    case 'compact':
      return 'Rows are deleted, and the application runs until their tombstones have expired.';
    case 'restartServer':
      return `An operator restarts ${step.server}.`;
    case 'migrate':
      return `After a full stop, the application runs ${MODES[step.to]}.`;
    case 'stop':
      return `All instances stop, and each starts on ${DISKS[step.disk]}.`;
    case 'longStop':
      return `The application is stopped for longer than the retention of ${step.beyond}.`;
    case 'reset':
      return `The application is reset with ${RESETS[step.by]}.`;
    case 'skip':
      return `The stopped application skips ${step.what === 'record' ? 'one record' : 'its backlog'}, ${step.isOnBrokers ? 'on the brokers' : 'through Headgate'}.`;
    case 'deploy':
      return `A version that ${CHANGES[step.change]} is deployed ${step.isRolling ? 'in a rollout, if the manual allows one' : 'in a full stop'}.`;
    case 'addPartitions':
      return 'The input of the stopped application gets a third partition.';
    case 'deleteTopic':
      return `The ${step.topic} is deleted${step.topic === 'input' ? ' and created again' : ''}${step.isRunning && step.topic === 'busy changelog' ? ', even if the application runs' : ' during a stop'}.`;
  }
}
