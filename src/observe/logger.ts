import { pino, stdSerializers, stdTimeFunctions } from 'pino';
import pretty from 'pino-pretty';
import type { Log } from '../../actors/ports.ts';
import type { LogConfig } from '../config/config.ts';
import { escapeLine, escapeText } from '../lib/escape.ts';

/** A buffered log. Call `flush` before the process exits. */
export type Logger = { readonly log: Log; flush(): void };

const STANDARD_ERROR = 2;
/** Log lines are dropped while this many bytes are waiting to be written. */
const BUFFER_BYTES_MAX = 8 * 1_024 * 1_024;

/** The pretty printer decodes each JSON line, so the strings inside it need their own escaping. */
function escapeFields(line: string): string {
  const escaped = JSON.stringify(JSON.parse(line), (key, value: unknown) => {
    if (typeof value !== 'string') return value;
    return key === 'stack' ? escapeText(value) : escapeLine(value);
  });
  return `${escaped}\n`;
}

/**
 * Creates a logger that writes to standard error, as JSON lines or, with `log.pretty`, as text. The
 * fields `err` and `error` may hold an Error.
 *
 * @param isTerminal selects text when `log.pretty` is `auto`.
 */
export function createLogger(
  { level, pretty: prettyMode }: LogConfig,
  { isTerminal }: { readonly isTerminal: boolean },
): Logger {
  const isPretty = prettyMode === 'true' || (prettyMode === 'auto' && isTerminal);
  // Text is read live, so it is written synchronously. JSON is written off the event loop.
  const destination = isPretty
    ? pretty({ destination: STANDARD_ERROR, sync: true, colorize: isTerminal })
    : pino.destination({ dest: STANDARD_ERROR, sync: false, maxLength: BUFFER_BYTES_MAX });
  const log = pino(
    {
      level,
      base: null,
      hooks: { streamWrite: isPretty ? escapeFields : escapeText },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { err: stdSerializers.err, error: stdSerializers.err },
    },
    destination,
  );
  return {
    log,
    flush: () => {
      // Only the JSON destination is buffered.
      if ('flushSync' in destination) destination.flushSync();
    },
  };
}
