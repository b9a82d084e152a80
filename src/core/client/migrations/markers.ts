/**
 * Keeps the SQL that undoes a step from running, by two rules. An exact marker cuts the file. In a file without markers, a comment that begins
 * with a word for undoing stops the step, because only its author knows whether the SQL after it belongs to the step. Neither rule looks at what
 * the SQL does, and the same words in a string mean nothing.
 */
import { beginsWith, eachToken, replaceTokens, statementRanges, type Token, tokenAt } from "../../sql/words/mod.ts";
import { withSemicolons } from "./steps.ts";

/** A pattern for a comment is matched against the whole comment in lower case, including its dashes. */
interface Tool {
  /** The comment before the SQL that applies a step. Without one, that SQL begins the file. */
  readonly up?: RegExp;
  /** The comment before the SQL that undoes it. */
  readonly down: RegExp;
  /** Comments that ask for something that we can't do, or that may be a misspelled `down`. */
  readonly unsupported?: RegExp;
  /** What the tool would substitute. */
  readonly variable?: RegExp;
}

const dollarVariable = /\$\{[^{}\n]*\}/;

const tools = {
  dbmate: { up: /^--+\s*migrate:(?:up\b|\s+up$)/, down: /^--+\s*migrate:(?:down\b|\s+down$)/ },
  goose: {
    up: /^--+\s*\+\s*goose\s+up\b/,
    down: /^--+\s*\+\s*goose\s+down\b/,
    unsupported: /^--\s*\+goose\b(?!\s+(?:up|down|statement(?:begin|end)|no transaction|envsub off)\b)/,
  },
  sqlMigrate: {
    up: /^--+\s*\+\s*migrate\s+up\b/,
    down: /^--+\s*\+\s*migrate\s+down\b/,
    unsupported: /^--\s*\+migrate\b(?!\s+(?:up|down|statement(?:begin|end))\b)/,
  },
  tern: { down: /^--+ create above \/ drop below --+$/, variable: /\{\{[^{}\n]*\}\}/ },
  myBatis: { down: /^--\s*\/\/\s*@undo\b/, variable: dollarVariable },
  play: { up: /^--[-# \t]*!ups\b/, down: /^--[-# \t]*!downs\b/ },
  atlas: { up: /^-- migration\.sql --$/, down: /^-- down\.sql --$/, unsupported: /^-- checks(?:\/.*)?\.sql --$/ },
} as const satisfies Record<string, Tool>;

const allTools: readonly Tool[] = Object.values(tools);

/** The markers of the npm package sqlite. They are ordinary words, so they count only as one pair, in a file without a tool's down marker. */
const plainUp = /^--\s*up$/;
const plainDown = /^--\s*down$/;

/** `-- Rollback: by hand`, `-- ==== DOWN ====` or `-- To undo, run:`, but not `-- Downloads`. */
const undoComment =
  /^\P{L}*(?:(?:to|goose|migrate|migration)\P{L}+)?(?:down(?:grade)?|roll(?:ing)?[-_ ]?back|undo|revert|reverse)(?:ing|migration)?(?!\p{L})/u;

const beginsStatement = beginsWith("alter", "begin", "create", "delete", "drop", "insert", "pragma", "update");

export interface Comment extends Token {
  readonly lowerCase: string;
  readonly beginsLine: boolean;
  readonly isInStatement: boolean;
  /** The offset of the next SQL, or Infinity. */
  readonly sqlStart: number;
}

export type Direction = "up" | "down";
export type Markers = ReadonlyMap<Comment, Direction>;

/** A file's text in SQLite's syntax, on its original lines. */
export interface Script {
  readonly text: string;
  readonly comments: readonly Comment[];
}

export interface UpSection {
  /** The SQL that applies the step, on its original lines. */
  readonly sql: string;
  /** Why the step can't run. */
  readonly refusal: string | undefined;
}

/** `hasPlaceholders` says that Flyway would substitute `${…}` in this file. */
export function upSection(file: string, hasPlaceholders = false): UpSection {
  const script = scriptOf(file);
  const markers = markersOf(script);
  // Drizzle and Prisma know a file by the hash of its exact text.
  const sql = markers.size === 0 ? file : withoutDown(script, markers);
  const used = allTools.filter(({ up, down }) =>
    script.comments.some(({ lowerCase }) => up?.test(lowerCase) || down.test(lowerCase)),
  );
  const refusal =
    undoRefusal(script, markers, used) ??
    used.map((tool) => toolRefusal(sql, tool)).find((text) => text !== undefined) ??
    (hasPlaceholders ? variableRefusal(sql, dollarVariable, placeholderCure) : undefined);
  return { sql, refusal };
}

export function scriptOf(file: string): Script {
  const dashed = file.includes("#") ? withDashComments(file) : file;
  // Play doubles the semicolons that don't end a statement, even in strings.
  const isPlay = dashed.includes(";;") && commentsOf(dashed).some(({ lowerCase }) => tools.play.up.test(lowerCase));
  const text = withSemicolons(isPlay ? dashed.replaceAll(";;", ";") : dashed);
  return { text, comments: commentsOf(text) };
}

/** Play also begins comments with `#`. They may contain quotes, so the tokens after one have to be read anew. */
function withDashComments(file: string): string {
  const hashComment = /#(?<=^[ \t\ufeff]*#).*/my;
  let text = "";
  let copied = 0;
  let token = tokenAt(file, 0);
  while (token !== null) {
    hashComment.lastIndex = token.start;
    const isComment = hashComment.test(file);
    if (isComment) {
      text += `${file.slice(copied, token.start)}--`;
      copied = token.start;
    }
    token = tokenAt(file, isComment ? hashComment.lastIndex : token.end);
  }
  return text + file.slice(copied);
}

function commentsOf(text: string): readonly Comment[] {
  const statements = statementRanges(text).map(([start, end]) => ({ start: tokenAt(text, start)?.start ?? end, end }));
  const margin = /(?<=^[ \t\ufeff]*)/my;
  const comments: Comment[] = [];
  let at = 0;
  for (const token of eachToken(text, true)) {
    if (token.type !== "comment") continue;
    while ((statements[at]?.end ?? Infinity) < token.start) at++;
    const sqlStart = statements[at]?.start ?? Infinity;
    margin.lastIndex = token.start;
    const place = { beginsLine: margin.test(text), isInStatement: sqlStart < token.start, sqlStart };
    comments.push({ ...token, ...place, lowerCase: token.text.trimEnd().toLowerCase() });
  }
  return comments;
}

export function toolDirection({ lowerCase }: Comment): Direction | undefined {
  if (allTools.some(({ down }) => down.test(lowerCase))) return "down";
  return allTools.some(({ up }) => up?.test(lowerCase)) ? "up" : undefined;
}

function markersOf(script: Script): Markers {
  const markers = new Map<Comment, Direction>();
  for (const comment of script.comments) {
    const direction = toolDirection(comment);
    if (direction !== undefined) markers.set(comment, direction);
  }
  return has(markers, "down") ? markers : new Map([...markers, ...plainPair(script)]);
}

const has = (markers: Markers, direction: Direction): boolean => [...markers.values()].includes(direction);

function plainPair({ text, comments }: Script): Markers {
  const only = (marker: RegExp): Comment | undefined => {
    const lines = comments.filter((comment) => comment.beginsLine && marker.test(comment.lowerCase));
    const between = lines.filter(({ isInStatement }) => !isInStatement);
    // The last statement of a section may lack its semicolon.
    const found = between.length > 0 ? between : lines.slice(-1).filter(({ end }) => beginsStatement(text, end));
    return found.length === 1 ? found[0] : undefined;
  };
  const up = only(plainUp);
  const down = only(plainDown);
  return up && down ? new Map<Comment, Direction>().set(up, "up").set(down, "down") : new Map();
}

const blank = (text: string): string => text.replace(/[^\n]+/g, "");

/** Returns the text with empty lines in place of its down sections. */
export function withoutDown({ text, comments }: Script, markers: Markers): string {
  let sql = "";
  let copied = 0;
  let isUp = true;
  for (const comment of comments) {
    const direction = markers.get(comment);
    if (direction === undefined) continue;
    const section = text.slice(copied, comment.start);
    sql += isUp ? `${section};` : blank(section);
    copied = comment.start;
    isUp = direction === "up";
  }
  return sql + (isUp ? text.slice(copied) : blank(text.slice(copied)));
}

const lineAt = (text: string, offset: number): string => `line ${text.slice(0, offset).split("\n").length}`;
const quotedLengthMax = 80;
const quote = (text: string, comment: Token): string =>
  `${lineAt(text, comment.start)} has "${comment.text.trimEnd().replace(/\s+/g, " ").slice(0, quotedLengthMax)}"`;

const markerCure =
  'put "-- migrate:up" above the SQL to run, and "-- migrate:down" above the SQL to skip, or at the end if there is none';
const placeholderCure =
  "write its value instead, or keep it as text with placeholderReplacement=false in a file of the same name plus .conf";

function undoRefusal({ text, comments }: Script, markers: Markers, used: readonly Tool[]): string | undefined {
  const [first] = comments.filter((comment) => markers.has(comment));
  if (first && !has(markers, "up") && used.every(({ up }) => up !== undefined))
    return `${quote(text, first)}, but the marker of the up section is missing: add it`;
  // SQL above the first marker is in no section, unless the tool has no up marker.
  let unsettledEnd = Infinity;
  if (first && has(markers, "down")) unsettledEnd = has(markers, "up") ? first.start : 0;
  const doubtful = comments.find(
    ({ isInStatement, sqlStart, lowerCase }) =>
      !isInStatement && sqlStart < unsettledEnd && lowerCase.split("\n").some((line) => undoComment.test(line)),
  );
  return doubtful && `${quote(text, doubtful)}, so the SQL after it may undo the step: ${markerCure}`;
}

/** Finds what only the file's own tool can do. */
function toolRefusal(sql: string, { unsupported, variable }: Tool): string | undefined {
  const annotation = unsupported && commentsOf(sql).find(({ lowerCase }) => unsupported.test(lowerCase));
  if (annotation) return `${quote(sql, annotation)}, which is not supported: correct or remove it`;
  return variable && variableRefusal(sql, variable, "write its value instead");
}

function variableRefusal(sql: string, variable: RegExp, cure: string): string | undefined {
  const code = replaceTokens(sql, ({ type, text }) => (type === "comment" ? blank(text) : text));
  const found = variable.exec(code);
  if (found === null) return undefined;
  return `${lineAt(code, found.index)} has the placeholder ${found[0]}, which quolite doesn't substitute: ${cure}`;
}
