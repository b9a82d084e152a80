/** `.activity`, `.cancel` and `.top`. They run no SQL, so they work while the writer and all readers are busy. */
import type { StatementCost } from "../../client/protocol/mod.ts";
import type { ActivityRow } from "../../service/mod.ts";
import { statementSorts } from "../../sql/statistics/mod.ts";
import { duration, type NodeStatus, noteNodes, printObjects } from "./cluster-reports.ts";
import { askJson, type Command, needed, unquoted, withoutSemicolon, wordsOf } from "./command.ts";
import { visible } from "./result-text.ts";
import { CommandError, type Session } from "./session.ts";

type Report<Lists> = Lists & { readonly nodes: readonly NodeStatus[] };

const topRowsDefault = 5;

const askActivity = (session: Session): Promise<Report<{ activity: readonly ActivityRow[] }>> =>
  askJson(session, "GET", "activity");

const grouped = (count: number): string => String(count).replace(/\B(?=(?:\d{3})+$)/g, ",");
const databaseOf = (db: string | null): string => (db === null ? "default database" : `database ${db}`);

function activityLines(row: ActivityRow): readonly string[] {
  const user = row.user === null ? "" : `, user ${row.user}`;
  return [
    `${row.id}  ${duration(row.age_ms)}  ${row.state}${row.holds_lock ? ", holds the lock" : ""}`,
    `${databaseOf(row.db)}${user}, client ${row.client}`,
    row.sql,
  ];
}

function costLines(row: StatementCost): readonly string[] {
  const calls = `${row.estimated ? "about " : ""}${grouped(row.calls)} ${row.calls === 1 ? "call" : "calls"}`;
  const indexed = row.auto_indexes > 0 ? `, ${grouped(row.auto_indexes)} put into automatic indexes` : "";
  return [
    `${duration(row.total_ms)} in ${calls}, longest ${duration(row.max_ms)}, ${databaseOf(row.db)}`,
    `rows: ${grouped(row.rows_scanned)} scanned, ${grouped(row.rows_returned)} returned${indexed}; first seen ${row.first_seen.replace(/\.\d+/, "")}`,
    row.sql,
  ];
}

/** Prints paragraphs in the mode `box`, because a box that fits the window would cut the IDs and the SQL, which people need to copy. */
function printList<Row extends object>(
  session: Session,
  rows: readonly Row[],
  linesOf: (row: Row) => readonly string[],
  ifEmpty: string,
): void {
  if (session.settings.mode === "box") {
    const paragraphs = rows.map((row) => linesOf(row).filter(Boolean).map(visible).join("\n  "));
    session.result(`${paragraphs.join("\n\n") || ifEmpty}\n`);
  } else printObjects(session, rows);
}

export const activity: Command = {
  sentence: "List the running requests and open transactions of all nodes",
  async run(session, argument) {
    if (withoutSemicolon(argument) !== "") throw new CommandError("usage: .activity");
    const report = await askActivity(session);
    printList(session, report.activity, activityLines, "No long request or open transaction was found.");
    noteNodes(session, report.nodes);
  },
};

export const cancel: Command = {
  argument: "ID",
  sentence: "End a request or transaction that .activity lists",
  choices: async (session) => (await askActivity(session)).activity.map(({ id }) => visible(id)),
  async run(session, argument) {
    const id = needed(unquoted(withoutSemicolon(argument)), "an ID from .activity");
    await askJson(session, "DELETE", `activity/${encodeURIComponent(id)}`);
    session.note(`Ended ${visible(id)}.`);
  },
};

/** Returns the URL parameter that a word after `.top` stands for. */
function topParameter(word: string): readonly [name: string, value: string] {
  if (/^\d+$/.test(word)) return ["limit", word];
  if (word === "db") return ["by", word];
  if (statementSorts.some((sort) => sort === word)) return ["sort", word];
  throw new CommandError(`usage: .top [N] [db] [${statementSorts.join("|")}], or .top reset`);
}

export const top: Command = {
  argument: "[N] [db] [SORT] | reset",
  sentence: "List the most expensive statements, or with db, databases",
  choices: async () => ["db", "reset", ...statementSorts],
  async run(session, argument) {
    const words = wordsOf(withoutSemicolon(argument));
    if (words.join() === "reset") {
      const { nodes } = await askJson<Report<object>>(session, "DELETE", "statements");
      session.note("The statistics of all databases were reset.");
      return noteNodes(session, nodes);
    }
    const search = new URLSearchParams({ limit: String(topRowsDefault) });
    for (const word of words) search.set(...topParameter(word));
    const { database } = session.client;
    if (database !== null && !search.has("by")) search.set("db", database);
    const report = await askJson<Report<{ statements: readonly StatementCost[] }>>(
      session,
      "GET",
      `statements?${search}`,
    );
    printList(session, report.statements, costLines, "No statement has been recorded yet.");
    noteNodes(session, report.nodes);
  },
};
