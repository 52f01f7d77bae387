/** Returns a word that a POSIX shell reads as `word`, for the commands that messages suggest. */
export function quoteForShell(word: string): string {
  return /^[\w./:,=-]+$/.test(word) ? word : `'${word.replaceAll("'", `'"'"'`)}'`;
}
