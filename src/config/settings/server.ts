import { int, optional, required } from '../setting.ts';
import { host, integerRange, msOrZero, port } from './value-rules.ts';

/** Where the process listens for Kafka clients, and how it stops. */
export const serverSettings = {
  host: required('127.0.0.1', host, 'The address to listen on for Kafka clients.'),
  port: int(
    9_092,
    port,
    'The port to listen on for Kafka clients. Set to 0 to select a free port.',
  ),
  'advertised.host': optional(
    host,
    'The host advertised to clients. Defaults to the listening address.',
  ),
  'advertised.port': optional(
    integerRange(1, port.max),
    'The port advertised to clients. Defaults to the listening port. A gateway shifts its automatically numbered broker ports by the same amount.',
  ),
  'stop.timeout.ms': int(
    10_000,
    { ...msOrZero },
    'The maximum time that shutdown waits for in-flight work. The process is forced to exit 5 seconds later.',
  ),
} as const;
