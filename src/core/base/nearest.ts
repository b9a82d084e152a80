/**
 * Returns the candidate with the smallest edit distance from `word`, as a suggestion for a typo. Returns null if the distance exceeds two,
 * or half the length of the shorter word.
 */
export function nearest(word: string, candidates: readonly string[]): string | null {
  let best: string | null = null;
  let bestEdits = 3;
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - word.length) >= bestEdits) continue;
    const edits = editDistance(word, candidate);
    if (edits < bestEdits && edits <= Math.min(word.length, candidate.length) / 2)
      [best, bestEdits] = [candidate, edits];
  }
  return best;
}

/**
 * Returns the candidate that an unknown key of a configuration was probably meant to be, or null. Case and separators don't count. It is
 * stricter than `nearest`, because its callers refuse the key, and a note such as `title` must not pass for `table`.
 */
export function resembledKey(key: string, candidates: readonly string[], editsMost = 2): string | null {
  const plain = (text: string): string => text.toLowerCase().replace(/[\s_.-]/g, "");
  const word = plain(key);
  const spellings = candidates.map(plain);
  const near = spellings.filter((known) => {
    const editsMax = Math.min(editsMost, Math.floor(Math.min(word.length, known.length) / 3));
    return Math.abs(known.length - word.length) <= editsMax && editDistance(word, known) <= editsMax;
  });
  const best = nearest(word, near);
  return best === null ? null : (candidates[spellings.indexOf(best)] ?? null);
}

/** Counts the letters to add, remove or replace, and the neighbors to swap, which Levenshtein's distance counts twice. */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  let rowBefore = row;
  for (let i = 0; i < from.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < to.length; j++) {
      const replaced = (row[j] ?? 0) + (from[i] === to[j] ? 0 : 1);
      const isSwap = from[i] === to[j - 1] && from[i - 1] === to[j];
      const swapped = isSwap ? (rowBefore[j - 1] ?? 0) + 1 : replaced;
      next.push(Math.min(replaced, swapped, (row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1));
    }
    rowBefore = row;
    row = next;
  }
  return row[to.length] ?? 0;
}
