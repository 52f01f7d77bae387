import {
  ALLOWED_MODULES,
  findModulesError,
  formatAssignorModules,
  parseAssignorModules,
} from '../assignor-modules.ts';
import { flag, int, long, optional } from '../setting.ts';
import { integerRange, ms, msOrZero } from './value-rules.ts';

/** How assignments are computed, and how tasks move to their new owners. */
export const assignmentSettings = {
  'assignor.answer.wait.ms': int(
    { kip: 100, kafka: 10_000 },
    msOrZero,
    'The maximum time that a heartbeat response waits for an assignment that is being computed. In the kip profile, it can delay the heartbeats of all members of the group, and the commits behind them.',
  ),
  'assignor.run.timeout.ms': int(
    30_000,
    ms,
    'The time limit for computing an assignment. The wait for a free thread has a separate limit of the same length.',
  ),
  'assignor.threads': optional(
    integerRange(1, 1_024),
    'The number of worker threads that compute assignments. Defaults to the number of CPU cores minus one, from 1 to 4.',
  ),
  'assignors.modules': optional(
    {
      type: 'list',
      allowed: ALLOWED_MODULES,
      parse: parseAssignorModules,
      format: formatAssignorModules,
      diagnose: findModulesError,
    },
    'The custom assignors to load, as ES modules (see docs/reference/assignors.md#custom-assignors). Paths in the properties file are relative to that file; others are relative to the working directory.',
  ),
  'assignor.module.timeout.ms': int(
    3_000,
    ms,
    'The time limit for a custom assignor run. If it is exceeded, the assignor is terminated and a built-in assignor runs instead.',
  ),
  'assignor.module.memory.max.bytes': long(
    512 * 1_024 * 1_024,
    { unit: 'bytes', min: 128 * 1_024 * 1_024 },
    "The memory limit for a custom assignor's process. A process that exceeds it is terminated.",
  ),
  'handover.heartbeat.interval.ms': int(
    { kip: 300, kafka: 0 },
    msOrZero,
    'The shorter heartbeat interval for members that are handing over tasks. Set to 0 to always use the normal interval.',
  ),
  'handover.members.max': int(
    1_000,
    { min: 0 },
    'The maximum number of members that can use the handover heartbeat interval at the same time.',
  ),
  'warmup.wait.max.ms': int(
    600_000,
    msOrZero,
    'The maximum time to wait for a warm-up that makes no progress, after which the task moves anyway. Set to 0 to wait indefinitely.',
  ),
  'drain.enable': flag(
    { kip: true, kafka: false },
    {},
    'Whether a process can be drained, which moves its tasks to other processes before it stops.',
  ),
  'drain.expiry.ms': int(
    86_400_000,
    ms,
    'The time after which a drained process that is still running gets tasks again.',
  ),
} as const;
