/** Findings about departures, rejoins, topics and standbys, from what `GroupObserver` has seen. */

import { truncateList } from '../../../../machines/lib/truncate-list.ts';
import { formatTaskKeys } from '../../../../machines/model/task-list.ts';
import { repairCommand } from '../../../../machines/topology/changelog-demands.ts';
import { namesOf } from '../../../../machines/topology/topic-uses.ts';
import { REPLICATION_FACTOR } from '../../../client/fetch-topic-configs.ts';
import { REJOIN_ADVICE } from '../../../history/rejoin-tracker.ts';
import { formatCount } from '../../../lib/format.ts';
import { type Context, type Draft, reportDelayMs } from './finding.ts';
import type { Observations } from './group-observer.ts';
import { EXPORT_ADVICE } from './stop-cause.ts';

/** The instances of a starting application join one after another. */
const STARTUP_MS = 90_000;
const STANDBY_GAP_LASTS_MS = 45_000;

export function repeatedRejoin(rejoiners: Observations['rejoiners']): Draft | undefined {
  const [first] = rejoiners.toSorted((a, b) => b.count - a.count);
  if (first === undefined) return undefined;
  const others = new Set(rejoiners.map(({ processId }) => processId)).size - 1;
  const also =
    others === 0 ? '' : `, like members of ${others} other process${others === 1 ? '' : 'es'}`;
  return {
    kind: 'repeatedRejoin',
    sinceMs: first.atMs - first.count * first.periodMs,
    severity: 'warning',
    text: `${first.name} has lost its tasks and rejoined ${first.count} times without a commit${also}`,
    advice: REJOIN_ADVICE,
    members: rejoiners,
  };
}

export function missingOutputs({ missingOutputs: names }: Observations): Draft | undefined {
  if (names.length === 0) return undefined;
  const [noun, verb] = names.length === 1 ? ['topic', 'does'] : ['topics', 'do'];
  return {
    kind: 'missingOutputTopic',
    severity: 'warning',
    text: `the output ${noun} ${truncateList(names)} ${verb} not exist`,
    advice:
      'Create the topic, or correct its name in the application. Unless the brokers create topics automatically, the first record for it blocks its task, and can end the application.',
  };
}

export function unsafeChangelogs({ unsafeChangelogs: all }: Observations): Draft | undefined {
  const [first] = all;
  if (first === undefined) return undefined;
  const { topic, config, actual, expected } = first;
  const others = new Set(all.map((mismatch) => mismatch.topic)).size - 1;
  const also = others === 0 ? '' : `; so can ${formatCount(others, 'other changelog')}`;
  const lost =
    config === 'min.compaction.lag.ms'
      ? 'The older versions of rows that compaction has already removed'
      : 'Records that retention has already deleted';
  return {
    kind: 'unsafeChangelog',
    severity: 'warning',
    text: `the changelog ${topic} can lose state, because it has ${config}=${actual}${also}`,
    advice:
      config === REPLICATION_FACTOR
        ? `Reassign its partitions to ${expected} replicas, as the topology requests. Until then, the loss of one broker loses the changelog.`
        : `Run "${repairCommand(
            topic,
            all.filter((each) => each.config !== REPLICATION_FACTOR),
          )}". ${lost} are missing from the next restoration.`,
  };
}

export function expiringTables({ expiringTables: all = [] }: Observations): Draft | undefined {
  const [first, ...others] = all;
  if (first === undefined) return undefined;
  const names = truncateList(others.map(({ topic }) => topic));
  const also = others.length === 0 ? '' : `; the same applies to ${names}`;
  return {
    kind: 'unsafeChangelog',
    severity: 'warning',
    text: `a table is restored from ${first.topic}, which deletes old records because it has ${first.configs}${also}`,
    advice:
      'An instance keeps the deleted rows on its disk, but one with an empty disk lacks them, so results can change when a task moves or an instance is replaced. To keep the rows, set cleanup.policy=compact on the topic. If they are meant to expire, and either result is acceptable, nothing needs to change: Headgate stops nothing, and you can silence the alert.',
  };
}

export function expiringOffsets({ retentionFailure: failure }: Observations): Draft | undefined {
  if (failure === undefined) return undefined;
  return {
    kind: 'expiringOffsets',
    severity: 'warning',
    text: `the offsets can expire while the changelogs keep the state, because Headgate cannot rejoin the group on the brokers: ${failure}`,
    advice: `The brokers delete the offsets after offsets.retention.minutes (seven days by default), and a later start repeats or skips input. If the stop may last that long, ${EXPORT_ADVICE}`,
  };
}

/** Reports the rights without which Headgate cannot protect a group's state. Only a gateway is denied any. */
export function missingRight({ group, behaviour, observed }: Context): Draft | undefined {
  if (!behaviour.guardsState || group.topology === undefined) return undefined;
  // This includes the inputs from which tables are restored.
  const denied = group.topology.subtopologies
    .flatMap(({ stateChangelogTopics }) => stateChangelogTopics.map(({ name }) => name))
    .filter((name) => observed?.areConfigsDenied?.(name));
  const lacks = [
    denied.length > 0 &&
      `on ${truncateList(denied)}, so it cannot notice a changelog whose configs lose state`,
    observed?.isRetentionDenied &&
      namesOf(group.topology, 'changelog').size > 0 &&
      "on the cluster, so it must guess how soon the brokers expire the group's offsets after a stop",
  ].filter((text) => typeof text === 'string');
  if (lacks.length === 0) return undefined;
  return {
    kind: 'missingRight',
    severity: 'warning',
    text: `Headgate lacks DESCRIBE_CONFIGS ${lacks.join(', and ')}`,
    advice:
      "Grant that right to Headgate's own user (docs/security.md#headgates-acls). The finding then ends within a minute or two.",
  };
}

export function missingStandbys(context: Context, observed: Observations): Draft | undefined {
  const { group, settings, drains, nowMs } = context;
  const { standbyWaits, sinceMs } = observed;
  if (standbyWaits === undefined || nowMs - sinceMs < STARTUP_MS) return undefined;
  if (settings.numStandbyReplicas === 0) return undefined;
  const hasFastReports = context.behaviour.usesPlacementRules && settings.numWarmupReplicas > 0;
  // Where a lagging replica is not reported more often, a single report must not look lasting.
  const lastsMs = STANDBY_GAP_LASTS_MS + (hasFastReports ? 0 : settings.taskOffsetIntervalMs);
  const waits = [...standbyWaits].filter(([, wait]) => nowMs - wait.sinceMs >= lastsMs);
  if (waits.length === 0) return undefined;
  const tasks = waits.map(([task]) => task);
  const subject = `${formatCount(tasks.length, 'task')} ${tasks.length === 1 ? 'has' : 'have'}`;
  if (new Set(Array.from(group.members.values(), ({ processId }) => processId)).size === 1) {
    // That finding names the cause, and another instance would not help if it is a copy too.
    if (observed.sharedProcesses !== undefined) return undefined;
    return {
      kind: 'tooFewProcesses',
      severity: 'warning',
      text: `${subject} no standby, because the group has only 1 process`,
      advice: 'Start another process, or lower streams.num.standby.replicas.',
      tasks,
    };
  }
  // The findings of a drain say that too few processes remain.
  if (drains.warnings.length > 0 && waits.every(([, { lag }]) => lag === undefined))
    return undefined;
  const isCatchingUp = waits.every(([, { progressAtMs, sinceMs, memberId }]) => {
    const delayMs = reportDelayMs(memberId, context);
    const gainedAtMs = delayMs > 0 ? (progressAtMs ?? sinceMs) : progressAtMs;
    return gainedAtMs !== undefined && nowMs - gainedAtMs < lastsMs + delayMs;
  });
  const lagMax = waits.reduce((max, [, { lag = 0 }]) => Math.max(max, lag), 0);
  const lag =
    lagMax === 0 ? '' : `; the standbys are up to ${formatCount(lagMax, 'record')} behind`;
  return {
    kind: 'standbyNotReady',
    sinceMs: waits.reduce((least, [, wait]) => Math.min(least, wait.sinceMs), nowMs),
    severity: isCatchingUp ? 'info' : 'warning',
    text: `${subject} no caught-up standby (${formatTaskKeys(tasks.slice(0, 3), tasks.length)})${lag}${isCatchingUp ? ' and catching up' : ''}`,
    advice: isCatchingUp
      ? undefined
      : 'If an owner fails, its tasks pause until their state is restored. Check that the other instances are running and restore faster than the changelogs grow.',
    tasks,
  };
}
