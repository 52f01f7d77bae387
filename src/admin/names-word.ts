/** Tests for a whole word: "0_2" matches "0_2 moves", but not "10_2" or "0_21". */
export function namesWord(text: string, word: string): boolean {
  if (word === '') return true;
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    const [before, after] = [text[at - 1], text[at + word.length]];
    if (!isOfAWord(before) && !isOfAWord(after)) return true;
  }
  return false;
}

function isOfAWord(letter: string | undefined): boolean {
  return letter !== undefined && /[0-9A-Za-z_]/.test(letter);
}
