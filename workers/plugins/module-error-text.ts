import { inspect, types } from 'node:util';

/** The maximum depth to which an error's `cause` chain is reported. */
const CAUSES_MAX = 3;
/** Thrown values that are not errors are truncated to this many characters. */
const VALUE_LENGTH_MAX = 300;

/**
 * Describes a value that a module threw. For an error, this gives its name, message, location and
 * causes. None of the module's code is run, except for getters.
 *
 * @param href The module's URL. The location is the first stack frame in that file.
 */
export function moduleErrorText(thrown: unknown, href: string): string {
  try {
    if (!isError(thrown)) return `The module threw ${formatValue(thrown)}, which is not an Error`;
    const frame = (thrown.stack ?? '').split('\n').find((line) => line.includes(href));
    const summary =
      frame === undefined ? formatError(thrown) : `${formatError(thrown)} (${frame.trim()})`;
    return summary + formatCauses(thrown);
  } catch {
    return 'The module threw a value that cannot be inspected';
  }
}

function formatCauses(error: Error): string {
  let text = '';
  let { cause } = error;
  for (let count = 0; cause !== undefined && count < CAUSES_MAX; count++) {
    text += `; cause: ${isError(cause) ? formatError(cause) : formatValue(cause)}`;
    cause = isError(cause) ? cause.cause : undefined;
  }
  return text;
}

function formatError({ name, message }: Error): string {
  if (message === '') return name;
  return name === 'Error' ? message : `${name}: ${message}`;
}

/** `instanceof` alone misses errors from another realm, such as a `node:vm` context. */
function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** Formats any value on one line. */
function formatValue(value: unknown): string {
  const text = inspect(value, {
    breakLength: Number.POSITIVE_INFINITY,
    compact: true,
    customInspect: false,
    maxStringLength: VALUE_LENGTH_MAX,
  });
  return text.length <= VALUE_LENGTH_MAX ? text : `${text.slice(0, VALUE_LENGTH_MAX)}…`;
}
