/** Removes what may be a secret from the arguments that Commander quotes in a usage error. */
export function redactUsageError(message: string): string {
  return message
    .replace(/(unknown (?:option|command) '[^=:\s']*[=:\s]).*'/s, "$1...'")
    .replace(/(too many arguments.*? but got \d+):.*/s, '$1.\n')
    .replace(/(argument ').*@(?=.*' is invalid)/s, '$1...@');
}
