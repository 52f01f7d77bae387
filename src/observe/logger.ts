import { fstatSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { pino, stdSerializers, stdTimeFunctions } from 'pino';
import pretty from 'pino-pretty';
import type { Log } from '../../actors/ports.ts';
import type { LogConfig } from '../config/config.ts';
import { escapeLine, escapeText } from '../lib/escape.ts';

/** A buffered log. Call `flush` before the process exits. */
export type Logger = {
  readonly log: Log;
  /** Writes text as it is, after the lines that have been logged so far. */
  print(text: string): void;
  flush(): void;
};

const STANDARD_ERROR = 2;
/** Log lines are dropped while this many bytes are waiting to be written. */
const BUFFER_BYTES_MAX = 8 * 1_024 * 1_024;
const FLUSH_TIMEOUT_MS = 1_000;

/**
 * Opens standard error, with a bounded buffer for the lines that cannot be written yet.
 *
 * Pino's `flushSync`, which also runs at exit, retries a failed write forever, for example after the
 * log's reader has exited. It blocks the event loop, so only a script timeout can interrupt it.
 */
function openBufferedDestination(sync: boolean): ReturnType<typeof pino.destination> {
  const destination = pino.destination({
    dest: STANDARD_ERROR,
    sync,
    maxLength: BUFFER_BYTES_MAX,
  });
  // After a failed write, as on a full disk, the lines stay buffered and the next line retries them.
  destination.on('error', () => {});
  // A dropped line retries nothing by itself, so a full buffer would never be written again.
  destination.on('drop', () => destination.write(''));
  const flush = destination.flushSync.bind(destination);
  destination.flushSync = () => {
    try {
      runInNewContext('flush()', { flush }, { timeout: FLUSH_TIMEOUT_MS });
    } catch {
      // The remaining lines are lost, and there is no other place to report that.
    }
  };
  return destination;
}

/**
 * Escapes control characters in the string fields of a JSON log line. JSON's own escaping is not
 * enough, because the pretty printer decodes the line before printing it.
 */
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
  const toText = pretty.prettyFactory({ colorize: isTerminal });
  // Text logs are written synchronously, so that a crash loses no line, unless the reader of a pipe could
  // block the event loop. JSON logs are for production, and never wait for a write.
  const target = fstatSync(STANDARD_ERROR);
  const destination = openBufferedDestination(isPretty && !target.isFIFO() && !target.isSocket());
  const log = pino(
    {
      level,
      base: null,
      hooks: { streamWrite: isPretty ? (line) => toText(escapeFields(line)) : escapeText },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { err: stdSerializers.err, error: stdSerializers.err },
    },
    destination,
  );
  return {
    log,
    print: (text) => destination.write(escapeText(text)),
    flush: () => destination.flushSync(),
  };
}
