import { inspect, types } from 'node:util';

/** So many causes behind an error are told. */
const CAUSES_MAX = 3;
/** So much is shown of what was thrown and is no error. */
const VALUE_LENGTH_MAX = 300;

/**
 * What a module threw, for people: an error's name, message and place in the module, and the causes behind it; of anything
 * else, what it looks like. Runs none of the module's code but its getters.
 *
 * @param href of the module: the place told is the first of the error's stack that lies in it.
 */
export function moduleErrorText(thrown: unknown, href: string): string {
  try {
    if (!isError(thrown)) return `It threw ${formatValue(thrown)}, which is no Error`;
    const frame = (thrown.stack ?? '').split('\n').find((line) => line.includes(href));
    const summary =
      frame === undefined ? formatError(thrown) : `${formatError(thrown)} (${frame.trim()})`;
    return summary + formatCauses(thrown);
  } catch {
    return 'Something that cannot be told';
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

/** Those of other realms, as of `node:vm`, are no instances of the class that is known here. */
function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** In one line. */
function formatValue(value: unknown): string {
  const text = inspect(value, {
    breakLength: Number.POSITIVE_INFINITY,
    compact: true,
    customInspect: false,
    maxStringLength: VALUE_LENGTH_MAX,
  });
  return text.length <= VALUE_LENGTH_MAX ? text : `${text.slice(0, VALUE_LENGTH_MAX)}…`;
}
