/**
 * Escapes control characters other than newlines and tabs. Names come from clients and files, so
 * they could otherwise inject terminal escape sequences.
 */
export function plainText(text: string): string {
  return text.replace(/(?![\n\t])\p{Cc}/gu, escaped);
}

/** Escapes all control characters, so that the text stays on one line. */
export function plainEntry(text: string): string {
  return text.replace(/\p{Cc}/gu, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
