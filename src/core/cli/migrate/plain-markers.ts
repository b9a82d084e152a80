/**
 * Tells `-- Up` and `-- Down` from ordinary comments. Either mistake loses data: undo SQL would run, or half of a step would not. So a
 * comment is judged by its words and by the SQL around it, and a file is refused if its undo SQL might run.
 */
import { codeOf, statementRanges, type Token, tokenAt, wordOf } from "../../sql/words/mod.ts";
import { plainWords } from "./conventions.ts";
import { mayUndo, onlyAdds } from "./undoing.ts";

/** A `doubtful` comment stops the step. A `lookalike` only reads like a marker, so the SQL after it runs with a warning. */
export type Marker = "up" | "down" | "doubtful" | "lookalike";

interface Context {
  /** Where the file has its first `-- Up`. */
  readonly up: "before" | "after" | "nowhere";
  readonly hasClearDown: boolean;
  readonly followsSql: boolean;
  /** Whether the next statement, apart from PRAGMAs and BEGIN, drops or deletes something. */
  readonly precedesRemoval: boolean;
  /** Whether another comment with words follows, which may be undo SQL that is commented out. */
  readonly precedesRemark: boolean;
  /** Whether the SQL after the comment may undo the SQL before it. */
  readonly undoes: boolean;
}

const verb =
  /^(?:alter|analyze|begin|commit|create|delete|drop|insert|pragma|reindex|replace|savepoint|select|update|vacuum|with|;)$/;
const removal = /^(?:(?:pragma|begin)[^;]*; )*(?:drop|delete|alter [^;]* drop)\b/;
const rowRemoval = /(?:^|; )(?:drop table|delete|alter [^;]* drop)\b/;
const laterOverwrite = /; (?:update|replace|insert or replace)\b/;
const onlyPreamble = /^(?:(?:pragma (?:defer_)?foreign_keys|begin)[^;]*(?:; ?|$))*$/;
const statementStart =
  /^(?:(?:create|drop|alter) (?:unique |virtual )?(?:table|index|view|trigger)|delete from|(?:insert|replace) (?:into|or)|update \S+ set) /;

/** Returns the meaning of those comments that are markers. */
export function plainMarkers(sql: string, comments: readonly Token[]): ReadonlyMap<Token, Marker> {
  const { up, down, likelyDown, rollback, unlikelyDown } = plainWords;
  const worded = comments.filter(
    (comment) =>
      [up, down, likelyDown, rollback, unlikelyDown].some((words) => words.test(comment.text.toLowerCase())) &&
      isBetweenStatements(sql, comment),
  );
  const ups = worded.filter(({ text }) => up.test(text));
  const [firstUp] = ups;
  const notes = worded.filter((comment) => !ups.includes(comment) && isNote(sql, comment, ups));
  const lastDown = worded.findLast((comment) => down.test(comment.text) && !notes.includes(comment));
  const markers = new Map<Token, Marker>();
  let isDown = false;
  for (const comment of worded) {
    let marker: Marker | null = null;
    if (up.test(comment.text)) {
      // A second up section needs a down section of its own, or else it may be a remark within the undo SQL.
      const isRemark: boolean = isDown && comment !== firstUp && comment.start > (lastDown?.start ?? 0);
      marker = isRemark ? "doubtful" : "up";
    } else if (!isDown && tokenAt(sql, comment.end) !== null) {
      const context = contextOf(sql, comment, firstUp, lastDown !== undefined);
      marker = notes.includes(comment) ? noteMarker(comment.text, context) : downMarker(comment.text, context);
    }
    if (marker === null) continue;
    markers.set(comment, marker);
    isDown = marker === "down" || marker === "doubtful";
  }
  return markers;
}

/** Returns whether a comment such as `-- Down:` only heads other comments, which describe how to undo the step. */
function isNote(sql: string, { start, end, text }: Token, ups: readonly Token[]): boolean {
  const up = ups.findLast((one) => one.start < start);
  const isInHeader = onlyPreamble.test(codeOf(sql.slice(up?.end ?? 0, start)));
  const code = codeOf(sql.slice(end));
  // These may be the markers of an empty step, and skipping or refusing the SQL keeps the data.
  if (up !== undefined && mayLoseData(code)) return false;
  // In a file with `-- Up`, a clear marker can be a note only between the first `-- Up` and the SQL.
  if (ups.length > 0 && plainWords.down.test(text) && (up !== ups[0] || !isInHeader)) return false;
  const remarks = sql
    .slice(start, tokenAt(sql, end)?.start)
    .split(/[:\n]/)
    .slice(1)
    .map((line) => line.replace(/^\W+/, ""));
  const quotesSql = remarks.some((line) => statementStart.test(codeOf(line)));
  const areBare = [(up ?? ups[0])?.text ?? "", text].every((one) => plainWords.bare.test(one));
  const isDescribed = remarks.some((line) => line !== "");
  // No part of a file that only adds can undo another.
  if (isInHeader && isDescribed && !areBare && onlyAdds(sql)) return true;
  // The down section comes first in this file, unless it is a description without SQL.
  if (up === undefined && ups[0] !== undefined) return codeOf(sql.slice(end, ups[0].start)) === "";
  if (describesRemoval(text, remarks, code)) return false;
  // As a marker, a comment in the header would leave nothing of the step.
  if (isInHeader) return quotesSql || (text.includes(":") && isDescribed);
  return quotesSql && onlyAdds(sql.slice(end)) && !mayUndo(sql.slice(end), sql.slice(0, start));
}

/** An overwrite counts only in SQL that begins like a down section, because many steps fill a column. */
const mayLoseData = (code: string): boolean =>
  rowRemoval.test(code) || (removal.test(code) && laterOverwrite.test(code));

/** A note on undoing a pure removal would create something, so a remark about removing describes the SQL itself. */
const describesRemoval = (comment: string, remarks: readonly string[], code: string): boolean =>
  plainWords.down.test(comment) &&
  rowRemoval.test(code) &&
  /^(?:drop|delete|remove)/.test(codeOf(remarks.join(" "))) &&
  !/; (?:create|insert|replace|update|alter [^;]* (?:add|rename))\b/.test(code);

/** A note that would be a clear marker by its words gets a warning, because the step may instead be empty. */
const noteMarker = (comment: string, { up }: Context): Marker | null =>
  up === "before" && plainWords.down.test(comment) ? "lookalike" : null;

function contextOf(sql: string, comment: Token, firstUp: Token | undefined, hasClearDown: boolean): Context {
  return {
    up: firstUp === undefined ? "nowhere" : firstUp.start < comment.start ? "before" : "after",
    hasClearDown,
    followsSql: tokenAt(sql.slice(0, comment.start), 0) !== null,
    precedesRemoval: removal.test(codeOf(sql.slice(comment.end))),
    precedesRemark: /\w/.test(sql.slice(comment.end, tokenAt(sql, comment.end)?.start)),
    undoes: mayUndo(sql.slice(comment.end), sql.slice(0, comment.start)),
  };
}

function downMarker(comment: string, context: Context): Marker | null {
  const { up, hasClearDown, followsSql, precedesRemoval, undoes } = context;
  const isClear = plainWords.down.test(comment);
  // Many files describe their undoing in a header.
  const isInHeader = !followsSql && up !== "after";
  if (!isClear && (hasClearDown || isInHeader)) return null;
  if (up === "nowhere") return markerWithoutUp(comment, context);
  const downIfRemoval = precedesRemoval ? "down" : "doubtful";
  if (isClear) return isInHeader ? downIfRemoval : "down";
  if (plainWords.rollback.test(comment.toLowerCase())) return undoes ? downIfRemoval : "doubtful";
  if (plainWords.likelyDown.test(comment)) return downIfRemoval;
  if (!precedesRemoval) return null;
  return undoes || up === "after" ? "doubtful" : "lookalike";
}

/** Judges a comment in a file without `-- Up`. A step may well roll back an earlier one, but then it doesn't undo itself. */
function markerWithoutUp(
  comment: string,
  { followsSql, undoes, precedesRemoval, precedesRemark }: Context,
): Marker | null {
  if (!followsSql) return precedesRemoval ? "doubtful" : null;
  const suspect = undoes ? "doubtful" : "lookalike";
  if (plainWords.down.test(comment)) return undoes && precedesRemoval ? "down" : suspect;
  if (plainWords.rollback.test(comment.toLowerCase())) return precedesRemoval || !precedesRemark ? suspect : null;
  return precedesRemoval && plainWords.likelyDown.test(comment) ? suspect : null;
}

/** Returns whether a comment begins a line outside of any statement. The last statement of a section may lack its semicolon. */
function isBetweenStatements(sql: string, { start, end }: Token): boolean {
  if (sql.slice(sql.lastIndexOf("\n", start) + 1, start).trim() !== "") return false;
  const before = sql.slice(0, start);
  const last = statementRanges(before).at(-1);
  const next = tokenAt(sql, end);
  if (last === undefined || last[1] < start || next === null) return true;
  const unfinished = codeOf(before.slice(last[0]));
  if (/^create (?:temp\w* )?trigger\b/.test(unfinished)) return unfinished.endsWith("; end");
  return verb.test(wordOf(next)) && !/ (?:as|all|union|except|intersect|[(,])$/.test(unfinished);
}
