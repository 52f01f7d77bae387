import { WHAT_IF_RANGES } from '../../../admin/api/what-if/limits.ts';

/** The form's numbers, by their URL parameters. */
export const NUMBER_FIELDS = {
  add: { label: 'Add instances', ...WHAT_IF_RANGES.addInstances },
  threads: { label: 'Threads per new instance', ...WHAT_IF_RANGES.threads },
  standbys: { label: 'Standby replicas', ...WHAT_IF_RANGES.standbys },
};

/** Describes the first invalid number. The browser checks the form, but not the parameters of a link. */
export function findInvalidNumber(
  parameters: Readonly<Record<string, string>>,
): string | undefined {
  for (const [name, { label, minimum, maximum }] of Object.entries(NUMBER_FIELDS)) {
    const text = parameters[name];
    const value = Number(text);
    if (text && !(Number.isInteger(value) && value >= minimum && value <= maximum))
      return `"${label}" must be a whole number from ${minimum} to ${maximum}, but is "${text}".`;
  }
  return undefined;
}
