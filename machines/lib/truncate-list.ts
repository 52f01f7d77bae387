const SHOWN_MAX = 3;

/** Formats a list for a message, showing at most three names: "a, b, c and 2 more". */
export function truncateList(names: readonly string[]): string {
  const shown = names.slice(0, SHOWN_MAX).join(', ');
  return names.length > SHOWN_MAX ? `${shown} and ${names.length - SHOWN_MAX} more` : shown;
}
