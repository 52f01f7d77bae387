/**
 * Escapes control characters other than newlines and tabs. Names come from clients and files, so
 * they could otherwise inject terminal escape sequences.
 */
export function escapeText(text: string): string {
  return text.replace(/(?![\n\t])\p{Cc}/gu, unicodeEscape);
}

/** Escapes all control characters, so that the text stays on one line. */
export function escapeLine(text: string): string {
  return text.replace(/\p{Cc}/gu, unicodeEscape);
}

function unicodeEscape(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
