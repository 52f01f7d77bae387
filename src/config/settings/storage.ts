import { choice, long, optional, required } from '../setting.ts';
import { msOrZero } from './value-rules.ts';

/** Where groups and their journal are stored. */
export const storageSettings = {
  store: choice(
    ['level', 'kafka', 'memory'],
    'level',
    {},
    'The storage backend: "level" uses LevelDB in data.dir, "kafka" uses upstream topics that several instances share, and "memory" loses all state on exit.',
  ),
  'data.dir': required(
    './headgate-data',
    { allowed: 'a directory path', parse: (text) => (text.includes('\0') ? undefined : text) },
    'With store=level, the directory of the store. A relative path is always resolved against the working directory.',
  ),
  'cluster.id': optional(
    {
      allowed: 'letters, digits, "_" and "-"',
      parse: (text) => (/^[\w-]{1,255}$/.test(text) ? text : undefined),
    },
    'The cluster id in standalone mode. If unset, an id is generated on the first start and stored.',
  ),
  'journal.retention.ms': long(
    7 * 24 * 60 * 60 * 1_000,
    msOrZero,
    'The retention time of journal entries.',
  ),
  'journal.max.bytes': long(
    256 * 1_024 * 1_024,
    { unit: 'bytes', min: 0 },
    'The maximum size of the journal. The oldest entries of the largest groups are deleted first.',
  ),
} as const;
