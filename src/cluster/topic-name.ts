export const TOPIC_NAME_LENGTH_MAX = 249;

/** Checks a name against Kafka's rules. Returns an error message, or undefined if it is valid. */
export function validateTopicName(name: string): string | undefined {
  if (name === '') return 'Topic name must not be empty';
  if (name === '.' || name === '..') return `Topic name must not be "${name}"`;
  if (name.length > TOPIC_NAME_LENGTH_MAX) {
    return `Topic name has ${name.length} characters; the maximum is ${TOPIC_NAME_LENGTH_MAX}`;
  }
  if (!/^[a-zA-Z0-9._-]+$/.test(name)) {
    return `Topic name "${name}" has characters other than letters, digits, ".", "_" and "-"`;
  }
  return undefined;
}
