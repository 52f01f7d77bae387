/** A task id such as `1_2`, or its start `1_`, which stands for the tasks of a subtopology. */
const TASK_QUERY = /^\d+_\d*$/;

/**
 * Returns a function that tests whether a text contains a search text. A task id must match as a
 * whole word, so `0_1` finds neither `10_1` nor `0_10`.
 */
export function searchMatcher(search: string): (text: string) => boolean {
  const query = search.trim().toLowerCase();
  if (!TASK_QUERY.test(query)) return (text) => text.toLowerCase().includes(query);
  const task = new RegExp(String.raw`\b${query.replace(/_$/, String.raw`_\d+`)}\b`);
  return (text) => task.test(text);
}
