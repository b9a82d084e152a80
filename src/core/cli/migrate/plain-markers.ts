/**
 * Tells `-- Up` and `-- Down` from ordinary comments. `plainMarkers` decides where a file is cut. That is frozen, because a step's recorded
 * hash covers the SQL that remains. `commentAboveUndo` then refuses a file if that SQL still undoes itself. It cuts nothing, so it has no effect
 * on an applied step.
 */
import { codeOf, statementRanges, type Token, tokenAt, wordOf } from "../../sql/words/mod.ts";
import { plainWords } from "./conventions.ts";
import { dropsUnused, mayUndo, onlyAdds, statementsOf, undoes } from "./undoing.ts";

/** A `doubtful` comment stops the step. A `lookalike` only reads like a marker, so the SQL after it runs with a warning. */
export type Marker = "up" | "down" | "doubtful" | "lookalike";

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
      beginsLine(sql, comment) &&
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
    } else if (isDown || tokenAt(sql, comment.end) === null) continue;
    else if (!notes.includes(comment)) marker = downMarker(sql, comment, firstUp, lastDown !== undefined);
    // A note with the words of a clear marker gets a warning, because the step may instead be empty.
    else if (firstUp && firstUp.start < comment.start && down.test(comment.text)) marker = "lookalike";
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
  const remarks = remarksOf(sql, start, end);
  const areBare = [(up ?? ups[0])?.text ?? "", text].every((one) => plainWords.bare.test(one));
  const isDescribed = remarks.some((line) => line !== "");
  // No part of a file that only adds can undo another.
  if (isInHeader && isDescribed && !areBare && onlyAdds(sql)) return true;
  // The down section comes first in this file, unless it is a description without SQL.
  if (up === undefined && ups[0] !== undefined) return codeOf(sql.slice(end, ups[0].start)) === "";
  if (plainWords.down.test(text) && describesRemoval(remarks, code)) return false;
  // As a marker, a comment in the header would leave nothing of the step.
  if (isInHeader) return quotesSql(remarks) || (text.includes(":") && isDescribed);
  return quotesSql(remarks) && onlyAdds(sql.slice(end)) && !mayUndo(sql.slice(end), sql.slice(0, start));
}

/** Returns what a comment and those below it say after the first colon or line end. */
const remarksOf = (sql: string, start: number, end: number): readonly string[] =>
  sql
    .slice(start, tokenAt(sql, end)?.start)
    .split(/[:\n]/)
    .slice(1)
    .map((line) => line.replace(/^\W+/, ""));

const quotesSql = (remarks: readonly string[]): boolean => remarks.some((line) => statementStart.test(codeOf(line)));

/** An overwrite counts only in SQL that begins like a down section, because many steps fill a column. */
const mayLoseData = (code: string): boolean =>
  rowRemoval.test(code) || (removal.test(code) && laterOverwrite.test(code));

/** A note on undoing a pure removal would create something, so a remark about removing describes the SQL itself. */
const describesRemoval = (remarks: readonly string[], code: string): boolean =>
  rowRemoval.test(code) &&
  /^(?:drop|delete|remove)/.test(codeOf(remarks.join(" "))) &&
  !/; (?:create|insert|replace|update|alter [^;]* (?:add|rename))\b/.test(code);

function downMarker(sql: string, comment: Token, firstUp: Token | undefined, hasClearDown: boolean): Marker | null {
  const { start, end, text } = comment;
  const isClear = plainWords.down.test(text);
  const precedesUp = firstUp !== undefined && firstUp.start > start;
  // Many files describe their undoing in a header.
  const isInHeader = !precedesUp && codeOf(sql.slice(0, start)) === "";
  if (!isClear && (hasClearDown || isInHeader)) return null;
  if (firstUp === undefined) return markerWithoutUp(sql, comment, isInHeader);
  const removes = removal.test(codeOf(sql.slice(end)));
  const downIfRemoval = removes ? "down" : "doubtful";
  if (isClear) return isInHeader ? downIfRemoval : "down";
  const conflicts = mayUndo(sql.slice(end), sql.slice(0, start));
  if (plainWords.rollback.test(text.toLowerCase())) return conflicts ? downIfRemoval : "doubtful";
  if (plainWords.likelyDown.test(text)) return downIfRemoval;
  if (!removes) return null;
  return conflicts || precedesUp ? "doubtful" : "lookalike";
}

/** A step may well roll back an earlier one, but then it doesn't undo itself. */
function markerWithoutUp(sql: string, { start, end, text }: Token, isInHeader: boolean): Marker | null {
  const removes = removal.test(codeOf(sql.slice(end)));
  if (isInHeader) return removes ? "doubtful" : null;
  const suspect = mayUndo(sql.slice(end), sql.slice(0, start)) ? "doubtful" : "lookalike";
  if (plainWords.down.test(text)) return suspect === "doubtful" && removes ? "down" : suspect;
  const precedesRemark = /\w/.test(sql.slice(end, tokenAt(sql, end)?.start));
  if (plainWords.rollback.test(text.toLowerCase())) return removes || !precedesRemark ? suspect : null;
  return removes && plainWords.likelyDown.test(text) ? suspect : null;
}

/** Finds the first comment that begins with a word for undoing, and whose SQL undoes the SQL above it or is a lone down section. */
export function commentAboveUndo(sql: string, comments: readonly Token[]): Token | undefined {
  const worded = comments.filter(
    (one) => plainWords.undoing.test(one.text.toLowerCase()) && isBetweenStatements(sql, one),
  );
  if (worded.length === 0) return undefined;
  const parts = [0, ...worded.map(({ end }) => end)].map((from, at) =>
    statementsOf(sql.slice(from, worded[at]?.start)),
  );
  return worded.find((comment, at) => {
    const [, word = "", rest = ""] = plainWords.undoing.exec(comment.text.toLowerCase()) ?? [];
    const isDown = word.startsWith("down");
    const isHeading = plainWords.restOfHeading.test(rest) || (isDown && rest.startsWith(" migration"));
    const above = parts.slice(0, at + 1).flat();
    if (above.every(({ effects }) => effects.length === 0))
      return isDown && isHeading && isLoneDown(sql, comment, comments);
    const below = parts.slice(at + 1).flat();
    const hasOwnSql = /;\s*$/.test(rest) && quotesSql([rest.replace(/^\W+/, "")]);
    const isRemark = hasOwnSql || (!isHeading && plainWords.everyday.test(word + rest));
    return isRemark ? undoes(below, above, false) && dropsUnused(below, above) : undoes(below, above, isHeading);
  });
}

/** Tells a destructive down section from a step whose header says how to undo it. */
function isLoneDown(sql: string, { start, end, text }: Token, comments: readonly Token[]): boolean {
  const code = codeOf(sql.slice(end));
  const remarks = remarksOf(sql, start, end);
  const hasDescription = /down.*[:(-].*\w/i.test(text);
  const up = comments.findLast((one) => one.start < (tokenAt(sql, end)?.start ?? 0) && plainWords.up.test(one.text));
  if (up && (up.start > start || !mayLoseData(code))) return false;
  const isPaired = hasDescription && up !== undefined && !plainWords.bare.test(up.text);
  const isRemoving = (line: string): boolean => describesRemoval([line], `; ${code}`);
  if (isPaired || plainWords.noteOnRemoval.test(text.toLowerCase()) || quotesSql(remarks))
    return remarks.some(isRemoving);
  if (!hasDescription && remarks.join("") === "") return /(?:^|; )(?:drop|delete|update|alter [^;]* drop)\b/.test(code);
  if (!/(?:^|; )(?:create|insert)\b/.test(code))
    return rowRemoval.test(code) || (!hasDescription && removal.test(code));
  // Many steps begin by dropping the tables that they create.
  return !hasDescription && rowRemoval.test(code.replaceAll("drop table if exists", ""));
}

const beginsLine = (sql: string, { start }: Token): boolean =>
  sql.slice(sql.lastIndexOf("\n", start) + 1, start).trim() === "";

/** The last statement of a section may lack its semicolon. */
function isBetweenStatements(sql: string, { start, end }: Token): boolean {
  const before = sql.slice(0, start);
  const last = statementRanges(before).at(-1);
  const next = tokenAt(sql, end);
  if (last === undefined || last[1] < start || next === null) return true;
  const unfinished = codeOf(before.slice(last[0]));
  if (/^create (?:temp\w* )?trigger\b/.test(unfinished)) return unfinished.endsWith("; end");
  return verb.test(wordOf(next)) && !/ (?:as|all|union|except|intersect|[(,])$/.test(unfinished);
}
