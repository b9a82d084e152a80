/** Cuts the SQL that undoes a step out of its file. Only comments are markers, so the same words in a string mean nothing. */
import { type Token, tokenAt } from "../../sql/words/mod.ts";
import { allConventions, type Convention, conventions, plainWords } from "./conventions.ts";
import { commentAboveUndo, type Marker, plainMarkers } from "./plain-markers.ts";
import { mayUndo } from "./undoing.ts";

type Markers = ReadonlyMap<Token, Marker>;

export interface UpSection {
  /** The SQL that applies the step, on its original lines. */
  readonly sql: string;
  /** Why the step can't run. */
  readonly refusal: string | null;
  readonly warnings: readonly string[];
  /** The convention whose markers the file has. */
  readonly convention: Convention | undefined;
}

export function upSection(file: string): UpSection {
  const convention = conventionOf(commentsIn(file));
  // Play doubles the semicolons that don't end a statement, even in strings.
  const text = convention === conventions.play ? file.replaceAll(";;", ";") : file;
  const markers = markersOf(text, commentsIn(text));
  const sql = markers.size === 0 ? file : withoutDown(text, markers, convention);
  const refusal =
    markerRefusal(text, markers, convention, sql) ?? (convention ? directiveRefusal(sql, convention) : null);
  const warnings = markerWarnings(text, markers, sql);
  return { sql, refusal, warnings, convention };
}

function withoutDown(text: string, markers: Markers, convention: Convention | undefined): string {
  const markerAt = new Map([...markers].map(([{ start }, marker]) => [start, marker]));
  let sql = "";
  let copied = 0;
  let isUp = true;
  let isInStatement = false;
  for (const token of tokensIn(text)) {
    const marker = markerAt.get(token.start);
    if (marker !== undefined && marker !== "lookalike") isUp = marker === "up";
    sql += text.slice(copied, token.start);
    copied = token.end;
    if (isInStatement && (marker === "up" || convention?.statementEnd?.test(token.text))) {
      sql += ";";
      isInStatement = false;
    }
    if (!isUp || (isComment(token) && token.text.startsWith("#"))) {
      sql += token.text.replace(/[^\n]/g, "");
      continue;
    }
    sql += token.text;
    if (!isComment(token)) isInStatement = token.text !== ";";
  }
  return sql + text.slice(copied);
}

const isComment = ({ type }: Token): boolean => type === "comment";

/** Yields the tokens and comments. Play also begins comments with `#`. */
function* tokensIn(text: string): Generator<Token, undefined> {
  const hashComment = /(?<=^[ \t]*)#.*/my;
  for (let token = tokenAt(text, 0, true); token !== null; token = tokenAt(text, token.end, true)) {
    hashComment.lastIndex = token.start;
    const comment: string | undefined = isComment(token) ? token.text.trimEnd() : hashComment.exec(text)?.[0];
    if (comment !== undefined) token = { ...token, type: "comment", text: comment, end: token.start + comment.length };
    yield token;
  }
}

function commentsIn(text: string): readonly Token[] {
  const comments: Token[] = [];
  for (const token of tokensIn(text)) if (isComment(token)) comments.push(token);
  return comments;
}

function conventionOf(comments: readonly Token[]): Convention | undefined {
  return allConventions.find(({ up, down }) =>
    comments.some(({ text }) => up?.test(text) || down?.test(text.toLowerCase())),
  );
}

const isToolsDown = ({ text }: Token): boolean => allConventions.some(({ down }) => down?.test(text.toLowerCase()));

function markersOf(text: string, comments: readonly Token[]): Markers {
  const markers = new Map<Token, Marker>();
  for (const comment of comments) {
    if (allConventions.some(({ up }) => up?.test(comment.text))) markers.set(comment, "up");
    if (isToolsDown(comment)) markers.set(comment, "down");
  }
  return [...markers.values()].includes("down") ? markers : new Map([...plainMarkers(text, comments), ...markers]);
}

const lineAt = (text: string, offset: number): number => text.slice(0, offset).split("\n").length;
const lineOf = (text: string, { start }: Token): string => `line ${lineAt(text, start)}`;
/** A line break in a block comment, with the margin of the next line. */
const lineBreak = /\s*\n(?:\s|\*(?!\/))*/g;
const quote = (text: string, comment: Token): string =>
  `${lineOf(text, comment)} has "${comment.text.replace(lineBreak, " ")}"`;

/** Names the lines from the first SQL after `offset` to the end of the text. Returns null if there are only comments. */
export function linesWithSql(text: string, offset: number): string | null {
  const token = tokenAt(text, offset);
  if (token === null) return null;
  const first = lineAt(text, token.start);
  const last = lineAt(text, text.trimEnd().length);
  return first === last ? `line ${first}` : `lines ${first} to ${last}`;
}

const markerCure = 'mark the sections with "-- migrate:up" and "-- migrate:down", or reword the comment';

/** Reports the comments whose meaning is a guess. A tool's marker is none, nor is a bare `-- Down` that undoes a bare `-- Up`. */
function markerWarnings(text: string, markers: Markers, upSql: string): readonly string[] {
  const ups = [...markers.keys()].filter((token) => markers.get(token) === "up");
  const areBare = ups.length > 0 && [...markers.keys()].every((token) => plainWords.bare.test(token.text));
  return [...markers].flatMap(([token, marker]) => {
    const found = quote(text, token);
    if (marker === "lookalike")
      return `${found}, but the SQL after it doesn't seem to undo the step, and runs: ${markerCure}`;
    if (marker !== "down" || isToolsDown(token)) return [];
    const untilUp = text.slice(0, ups.find(({ start }) => start > token.start)?.start);
    const lines = linesWithSql(untilUp, token.end);
    if (lines === null || (areBare && mayUndo(untilUp.slice(token.end), upSql))) return [];
    return `${found}, so the SQL after it is skipped (${lines}): ${markerCure}`;
  });
}

function markerRefusal(text: string, markers: Markers, convention: Convention | undefined, sql: string): string | null {
  const marked = [...markers.keys()];
  if (marked[0] && convention?.up !== undefined && ![...markers.values()].includes("up"))
    return `${quote(text, marked[0])}, but the marker of the up section is missing: add it`;
  const refusal = `so the SQL after it may undo the step: ${markerCure}`;
  const doubtful = marked.find((token) => markers.get(token) === "doubtful");
  if (doubtful) return `${quote(text, doubtful)}, ${refusal}`;
  const comment = marked.some(isToolsDown) ? undefined : commentAboveUndo(sql, commentsIn(sql));
  return comment ? `${quote(sql, comment)}, ${refusal}` : null;
}

/** Finds what only the file's own tool can do. */
function directiveRefusal(sql: string, { tool, unsupported, variables }: Convention): string | null {
  const directive = commentsIn(sql).find(({ text }) => unsupported?.test(text.toLowerCase()));
  if (directive) return `${quote(sql, directive)}, which is not supported: correct or remove it`;
  if (variables === undefined) return null;
  let substitutes = variables.on === undefined;
  for (const token of tokensIn(sql)) {
    if (variables.on?.test(token.text)) substitutes = true;
    if (variables.off?.test(token.text)) substitutes = false;
    if (!substitutes || isComment(token) || !/[${]/.test(token.text)) continue;
    // Outside of a string, a variable consists of several tokens.
    const [restOfLine] = sql.slice(token.end).split("\n", 1);
    const [variable] = variables.pattern.exec(token.text + restOfLine) ?? [];
    if (variable)
      return `${lineOf(sql, token)} has ${variable}, which only ${tool} substitutes: write its value instead`;
  }
  return null;
}
