/** Shortens the lists in a `sqlSummary`, in ways that keep it valid SQL. */

/** A token of a summary. */
export interface Piece {
  readonly text: string;
  /** Its `wordOf`, or `?` for a value or parameter. */
  readonly word: string;
  /** Whether a space precedes it. */
  readonly isSpaced: boolean;
}

type Pieces = readonly Piece[];

/** The columns at the start of a select list that are always kept. */
const keptColumns = 3;
const shortenedListsMax = 8;
const omission: Piece = { text: "/* … */", word: "", isSpaced: true };
const comma: Piece = { text: ",", word: ",", isSpaced: false };

/** Joins pieces into one line. A quoted name may contain line breaks and a terminal's control characters. */
export const textOf = (pieces: Pieces): string =>
  pieces
    .map(({ text, isSpaced }, at) => (isSpaced && at > 0 ? ` ${text}` : text))
    .join("")
    .replace(/[\p{Cc}\u2028\u2029]/gu, " ");

/** Returns the position after the list item that starts at `from`. */
function itemEnd(pieces: Pieces, from: number, isLast: (at: number) => boolean): number {
  let depth = 0;
  for (let at = from; at < pieces.length; at++) {
    const word = pieces[at]?.word;
    if (depth === 0 && (word === "," || word === ")" || isLast(at))) return at;
    if (word === "(") depth++;
    else if (word === ")") depth--;
  }
  return pieces.length;
}

const isValue = (piece: Piece | undefined): boolean => piece?.word === "?" || piece?.word === "null";

/** Returns the position after the items that repeat the one from `from` to `end`, apart from values. The last may be cut off. */
function repeatsEnd(pieces: Pieces, from: number, end: number): number {
  const first = pieces.slice(from, end);
  const isLike = (piece: Piece, other: Piece | undefined): boolean =>
    other === undefined || piece.text === other.text || (isValue(piece) && isValue(other));
  let at = end;
  while (pieces[at]?.word === "," && first.every((piece, offset) => isLike(piece, pieces[at + 1 + offset]))) {
    const next = at + 1 + first.length;
    // In `IN (?, ? + a)`, the second item only begins like the first.
    if (first[0]?.word !== "(" && ![",", ")", undefined].includes(pieces[next]?.word)) break;
    at = next;
  }
  return at;
}

/** Keeps only the first item of `IN (?, ?)` and of `VALUES (?, ?), (?, ?)`. */
export function collapseLists(pieces: Pieces): Pieces {
  const kept: Piece[] = [];
  for (let at = 0; at < pieces.length;) {
    const before = pieces[at - 1]?.word;
    const isFirst = before === "values" || (before === "(" && pieces[at - 2]?.word === "in");
    const isRow = isFirst && pieces[at]?.word === "(";
    const from = at;
    const end = isRow ? itemEnd(pieces, from, (next) => next > from) : from + 1;
    kept.push(...pieces.slice(from, end));
    at = isRow || (isFirst && isValue(pieces[from])) ? repeatsEnd(pieces, from, end) : end;
  }
  return kept;
}

const bareName = (piece: Piece | undefined): string => piece?.text.replace(/["`[\]]/g, "").toLowerCase() ?? "";

/** Omits the columns of the list at `from` that the rest of the statement does not mention. */
function shortenList(pieces: Pieces, from: number): Pieces {
  const isLast = (at: number): boolean => pieces[at]?.word === "from" && pieces[at - 1]?.word !== "distinct";
  const columns: Pieces[] = [];
  let end = from - 1;
  do {
    const start = end + 1;
    end = itemEnd(pieces, start, isLast);
    columns.push(pieces.slice(start, end));
  } while (pieces[end]?.word === ",");
  const head = pieces.slice(0, from);
  const tail = pieces.slice(end);
  const mentioned = new Set([...head, ...tail].map(bareName));
  // Subqueries and aggregates shape the plan.
  const kept = columns.filter(
    (column, at) =>
      at < keptColumns || mentioned.has(bareName(column.at(-1))) || column.some(({ word }) => word === "("),
  );
  if (kept.length === columns.length) return pieces;
  return [...head, ...kept.flatMap((column) => [comma, ...column]).slice(1), omission, ...tail];
}

/** Shortens the lists after SELECT and RETURNING, so that the conditions of an ORM's query fit into the summary. */
export function shortenSelectLists(pieces: Pieces): Pieces {
  let shortened = pieces;
  for (let at = 0, lists = 0; at < shortened.length && lists < shortenedListsMax; at++) {
    const word = shortened[at]?.word;
    if (word !== "select" && word !== "returning") continue;
    shortened = shortenList(shortened, at + 1);
    lists++;
  }
  return shortened;
}
