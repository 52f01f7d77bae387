/** Tests for a whole word: "0_2" matches "0_2 moves", but not "10_2" or "0_21". */
export function containsWord(text: string, word: string): boolean {
  if (word === '') return true;
  for (let index = text.indexOf(word); index >= 0; index = text.indexOf(word, index + 1)) {
    const [before, after] = [text[index - 1], text[index + word.length]];
    if (!isWordCharacter(before) && !isWordCharacter(after)) return true;
  }
  return false;
}

function isWordCharacter(character: string | undefined): boolean {
  return character !== undefined && /[0-9A-Za-z_]/.test(character);
}
