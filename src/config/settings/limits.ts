import { int, long, optional } from '../setting.ts';
import { integerRange, ms } from './value-rules.ts';

/** The limits that protect the process. See docs/reference/limits.md. */
export const limitSettings = {
  'connections.max': int(20_000, { min: 1 }, 'The maximum number of open client connections.'),
  'connection.idle.ms': int(
    600_000,
    ms,
    'The time after which an idle client connection is closed.',
  ),
  'connections.buffer.max.bytes': long(
    512 * 1_024 * 1_024,
    { unit: 'bytes', min: 1 },
    'The maximum size of the requests and responses that all client connections buffer together (see docs/reference/limits.md). In a container, the default is lowered to what the heap leaves of the memory limit. The effective value is at least twice socket.request.max.bytes.',
  ),
  'requests.in.flight.max': int(
    100,
    { min: 1 },
    'The maximum number of in-flight requests per connection. At the limit, Headgate stops reading from the socket.',
  ),
  'request.entries.max': int(
    500_000,
    { min: 1 },
    'The maximum total number of list entries in a request that Headgate decodes.',
  ),
  'request.resources.max': int(
    50_000,
    { min: 1 },
    'The maximum number of groups, topics or other resources named in a request that Headgate decodes.',
  ),
  'groups.max': int(
    100_000,
    { min: 1 },
    'The maximum number of stored groups, including empty ones.',
  ),
  'group.state.max.bytes': optional(
    { ...integerRange(1, Number.MAX_SAFE_INTEGER), type: 'long' },
    'The memory budget for the state of all groups on an instance (see docs/reference/limits.md). Defaults to 40% of the heap limit.',
  ),
  'group.tasks.max': int(100_000, { min: 1 }, 'The maximum number of active tasks in a group.'),
  'member.metadata.max.bytes': int(
    128 * 1_024,
    { unit: 'bytes', min: 1 },
    "The maximum total size of a member's ids, endpoint and client tags.",
  ),
  'mailbox.max': int(
    100_000,
    { min: 1, unit: 'messages' },
    'The maximum number of queued messages per shard. Further requests receive a retriable error.',
  ),
} as const;
