import { errorMessage } from '../../../../machines/lib/error-message.ts';

export const LINE_BREAK = /\r\n?|\n/;
const ERRORS_SHOWN_MAX = 20;
/** With this many further errors the file is a wrong one, and its rest would only block the server. */
const ERRORS_OMITTED_MAX = 1_000;

/**
 * Visits every trimmed line with its number, which starts at 1.
 *
 * @throws One error that names the lines for which `visit` threw, so that one edit can fix them all.
 */
export function forEachLine(text: string, visit: (content: string, line: number) => void): void {
  const shown: string[] = [];
  let omitted = 0;
  for (const [index, content] of text.split(LINE_BREAK).entries()) {
    try {
      visit(content.trim(), index + 1);
    } catch (error) {
      if (shown.length < ERRORS_SHOWN_MAX) shown.push(`line ${index + 1}: ${errorMessage(error)}`);
      else if (++omitted === ERRORS_OMITTED_MAX) break;
    }
  }
  if (shown.length === 0) return;
  const count = omitted === ERRORS_OMITTED_MAX ? `at least ${omitted}` : omitted;
  throw new Error(shown.join(' Also ') + (omitted > 0 ? ` Further invalid lines: ${count}.` : ''));
}
