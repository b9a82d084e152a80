/** Finds out from a statement's bytecode what it does, including its views, triggers and foreign key actions. */
import { foldCase, quotedName } from "../words/mod.ts";
import type { SqlConnection } from "./api.ts";
import { textRows } from "./text-rows.ts";

/** Names of tables in `main`, with ASCII in lower case. */
export interface StatementPlan {
  /** The tables that it opens. The shadow tables of a virtual table are not among them. */
  readonly tables: ReadonlySet<string>;
  /** The tables that it scans, if its result may depend on the order of their rows. */
  readonly ordered: readonly string[];
}

const explainedBytesMax = 128 * 1024;
/** Views and triggers can expand a short statement into millions of instructions. */
const instructionsMax = 32_768;
const opening = ["OpenRead", "OpenWrite", "ReopenIdx"];
/** The opcodes of LIMIT and scalar subqueries, of descending scans, of window functions and of inequalities. */
const ordering = /^(?:DecrJumpZero|IfNotZero|Prev|OpenDup|[LG][te]|Seek[LG][TE])$/;
const unorderedAggregate = /^(?:count|sum|total|avg)\(/;
const decoder = new TextDecoder();

/** Returns the address, the opcode and the operands of each instruction, or null if that fails or there are too many. */
function bytecode(connection: SqlConnection, sql: string): readonly (readonly string[])[] | null {
  // Explaining a write resets `changes()`.
  const counters = connection.counters();
  const rows = textRows(connection, `EXPLAIN ${sql}`, instructionsMax + 1);
  connection.restoreCounters(counters);
  return rows.ok && rows.value.length <= instructionsMax ? rows.value : null;
}

/** Returns null if it is unknown which tables the statement depends on. */
export function planOf(connection: SqlConnection, bytes: Uint8Array): StatementPlan | null {
  const sql = bytes.length > explainedBytesMax ? "" : decoder.decode(bytes);
  const program = sql === "" || /sqlite_sequence/i.test(sql) ? null : bytecode(connection, sql);
  if (program === null) return null;
  const rootOf = new Map<string | undefined, string | undefined>();
  const [opened, scanned] = [new Set<string | undefined>(), new Set<string | undefined>()];
  let isOrdered = /\border\b/i.test(sql);
  for (let at = 0; at < program.length; at++) {
    const [address, opcode = "", p1, p2, p3, p4 = ""] = program[at] ?? [];
    // This skips the search for the children of a new parent row.
    if (opcode === "FkIfZero") at += Math.max(0, Number(p2) - Number(address) - 1);
    else if (opening.includes(opcode) && p3 === "0") {
      opened.add(p2);
      rootOf.set(p1, p2);
    } else if (opcode.startsWith("Open")) rootOf.delete(p1);
    else if (opcode === "Next" || opcode === "Prev") scanned.add(rootOf.get(p1));
    // A search for equal keys in an index is a range whose end directly follows its start.
    const isEquality = opcode === "SeekGE" && program[at + 1]?.[1] === "IdxGT" && program[at + 1]?.[5] === p4;
    isOrdered ||= (ordering.test(opcode) && !isEquality) || (opcode === "AggStep" && !unorderedAggregate.test(p4));
  }
  const trees = textRows(connection, `SELECT rootpage, tbl_name FROM sqlite_schema WHERE rootpage IN (${[...opened]})`);
  if (!trees.ok) return null;
  const nameOf = ([, name = ""]: readonly string[]): string => foldCase(name);
  const ordered = trees.value.filter(([root]) => isOrdered && scanned.has(root));
  return { tables: new Set(trees.value.map(nameOf)), ordered: ordered.map(nameOf) };
}

/** Whether a table with row IDs has a BEFORE INSERT trigger. Null on failure. */
export function hasBeforeTrigger(connection: SqlConnection, table: string): boolean | null {
  const program = bytecode(connection, `INSERT INTO main.${quotedName(table)} DEFAULT VALUES`);
  return program && program.find(([, opcode]) => opcode === "Program" || opcode === "NewRowid")?.[1] === "Program";
}
