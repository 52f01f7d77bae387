import { errorMessage } from '../../../../machines/lib/error-message.ts';

export const LINE_BREAK = /\r\n?|\n/;
const ERRORS_SHOWN_MAX = 20;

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
      if (shown.length === ERRORS_SHOWN_MAX) omitted++;
      else shown.push(`line ${index + 1}: ${errorMessage(error)}`);
    }
  }
  if (shown.length === 0) return;
  throw new Error(
    shown.join(' Also ') + (omitted > 0 ? ` Further invalid lines: ${omitted}.` : ''),
  );
}
