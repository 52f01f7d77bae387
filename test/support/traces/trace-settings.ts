import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { readChangelogSizes } from '../machines/changelog-sizes.ts';
import type { InMemoryCoordinator } from '../machines/in-memory-coordinator.ts';
import { SETTINGS } from './recorded-settings.ts';

/** The arguments of the trace command `set`. */
export const TRACE_SETTINGS: Readonly<
  Record<string, (coordinator: InMemoryCoordinator, value: string) => void>
> = {
  session: groupSetting('session.timeout.ms'),
  heartbeat: groupSetting('heartbeat.interval.ms'),
  standbys: groupSetting('num.standby.replicas'),
  delay: groupSetting('initial.rebalance.delay.ms'),
  interval: groupSetting('assignment.interval.ms'),
  tags: groupSetting('rack.aware.assignment.tags'),
  lag: groupSetting('acceptable.recovery.lag'),
  'offset-interval': groupSetting('task.offset.interval.ms'),
  assignor: groupSetting('assignor.name'),
  warmups: (coordinator, value) => {
    coordinator.settings = { ...coordinator.settings, numWarmupReplicas: Number(value) };
  },
  /** Publishes a measurement of changelog sizes. */
  changelogs: (coordinator, value) => {
    coordinator.changelogSizes = readChangelogSizes(value, coordinator.nowMs);
  },
  'warmup-wait': (coordinator, value) => {
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      warmupWaitMaxMs: Number(value),
    };
  },
  wait: (coordinator, value) => {
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      assignorResponseWaitMs: Number(value),
    };
  },
  handover: (coordinator, value) => {
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      handoverHeartbeatIntervalMs: Number(value),
    };
  },
  size: (coordinator, value) => {
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      maxGroupSize: Number(value),
    };
  },
  retention: (coordinator, value) => {
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      offsetsRetentionMs: Number(value),
    };
  },
  /** Also resets `placement`, `fencing`, `stale-joins` and `regex` to the profile's defaults. */
  profile: (coordinator, value) => {
    coordinator.behaviour = resolveBehaviour(value === 'kafka' ? 'kafka' : 'kip');
  },
  /** `off` disables all placement rules, and `on` restores those of the `kip` profile. */
  placement: (coordinator, value) => {
    coordinator.behaviour = { ...coordinator.behaviour, usesPlacementRules: value !== 'off' };
  },
  fencing: (coordinator, value) => {
    coordinator.behaviour = { ...coordinator.behaviour, fenceRemovesMember: value === 'removes' };
  },
  'stale-joins': (coordinator, value) => {
    coordinator.behaviour = {
      ...coordinator.behaviour,
      acceptStaleTopologyJoin: value === 'accept',
    };
  },
  regex: (coordinator, value) => {
    coordinator.behaviour = {
      ...coordinator.behaviour,
      resolveSourceTopicRegex: value === 'resolve',
    };
  },
  /** Makes pattern searches fail with this reason. An empty value clears it. */
  searches: (coordinator, value) => {
    coordinator.searchFailure = value === '' ? undefined : value;
  },
  /** Sets the reported topic creation failure. An empty value clears it. */
  failures: (coordinator, value) => {
    coordinator.creationFailures = value === '' ? undefined : value;
  },
};

/** Returns a setter for a group setting, given its name without the `streams.` prefix. */
function groupSetting(
  kafkaName: string,
): (coordinator: InMemoryCoordinator, value: string) => void {
  return (coordinator, value) => {
    coordinator.settings = { ...coordinator.settings, ...SETTINGS[kafkaName]?.(value) };
  };
}
