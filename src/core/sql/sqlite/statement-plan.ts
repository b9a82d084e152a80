/** Finds out from a statement's bytecode what it does, including its views, triggers and foreign key actions. */
import { foldCase, quotedName, wordFinder } from "../words/mod.ts";
import type { SqlConnection } from "./api.ts";
import { textRows } from "./text-rows.ts";

/** Names of tables in `main`, with ASCII in lower case. */
export interface StatementPlan {
  /** The tables that it opens. The shadow tables of a virtual table are not among them. */
  readonly tables: ReadonlySet<string>;
  /** The tables that it scans, if its result may depend on the order of their rows. Null if that may be any table. */
  readonly ordered: readonly string[] | null;
  /** Whether it writes to a virtual table after reading, as each UPDATE and DELETE of one does, or else with REPLACE. */
  readonly virtualWrite: "read" | "replace" | null;
}

const explainedBytesMax = 128 * 1024;
/** Views and triggers can expand a short statement into millions of instructions. */
const instructionsMax = 32_768;
const opening = ["OpenRead", "OpenWrite", "ReopenIdx"];
/** The opcodes of LIMIT and scalar subqueries, of descending scans, of window functions and of inequalities. */
const ordering = /^(?:DecrJumpZero|IfNotZero|Prev|OpenDup|[LG][te]|Seek[LG][TE])$/;
const unorderedAggregate = /^(?:count|sum|total|avg)\(/;
const hasOrder = wordFinder(["order"]);
const jsonTables = "SELECT 1 FROM json_each, json_tree, jsonb_each, jsonb_tree";
const decoder = new TextDecoder();

/** Returns the address, the opcode and the operands of each instruction, or null if that fails or there are too many. */
function bytecode(connection: SqlConnection, sql: string): readonly (readonly string[])[] | null {
  const rows = textRows(connection, `EXPLAIN ${sql}`, instructionsMax + 1);
  return rows.ok && rows.value.length <= instructionsMax ? rows.value : null;
}

/** Returns null if it is unknown which tables the statement depends on. */
export function planOf(connection: SqlConnection, bytes: Uint8Array): StatementPlan | null {
  const sql = bytes.length > explainedBytesMax ? "" : decoder.decode(bytes);
  const program = sql === "" ? null : bytecode(connection, sql);
  if (program === null) return null;
  // A cursor is on a root page of `main`, on the address of a virtual table, or on an attached database.
  const rootOf = new Map<string | undefined, string | undefined>();
  const [opened, scanned] = [new Set<string | undefined>(), new Set<string | undefined>()];
  let [isOrdered, hasRead] = [hasOrder(sql), false];
  let virtualWrite: StatementPlan["virtualWrite"] = null;
  for (let at = 0; at < program.length; at++) {
    const [address, opcode = "", p1, p2, p3, p4 = "", p5] = program[at] ?? [];
    // AUTOINCREMENT loads its counters in the setup at the end of the main program, and stores each after a comparison.
    const isStoring = opcode === "Le" && program[at + 1]?.[1] === "OpenWrite" && program[at + 2]?.[1] === "NotNull";
    if (isStoring) at++;
    if (isStoring || (at >= Number(program[0]?.[3]) && at === Number(address))) continue;
    // This skips the search for the children of a new parent row.
    if (opcode === "FkIfZero") at += Math.max(0, Number(p2) - Number(address) - 1);
    else if (opening.includes(opcode) && p3 === "0") {
      opened.add(p2);
      rootOf.set(p1, p2);
    } else if (opening.includes(opcode) && p3 !== "1") rootOf.set(p1, "attached");
    else if (opcode.includes("Open")) rootOf.set(p1, opcode === "VOpen" ? p4 : undefined);
    // `=` is FTS5's lookup by row ID.
    else if (opcode === "Next" || opcode === "Prev" || (opcode === "VFilter" && p4 !== "="))
      scanned.add(rootOf.get(p1));
    else if (opcode === "VUpdate") virtualWrite = hasRead ? "read" : (virtualWrite ?? (p5 === "5" ? "replace" : null));
    hasRead = address !== "0" && (hasRead || opcode === "OpenRead" || opcode === "VOpen");
    // A search for equal keys in an index is a range whose end directly follows its start.
    const isEquality = opcode === "SeekGE" && program[at + 1]?.[1] === "IdxGT" && program[at + 1]?.[5] === p4;
    isOrdered ||= (ordering.test(opcode) && !isEquality) || (opcode === "AggStep" && !unorderedAggregate.test(p4));
  }
  const trees = textRows(connection, `SELECT rootpage, tbl_name FROM sqlite_schema WHERE rootpage IN (${[...opened]})`);
  if (!trees.ok) return null;
  const nameOf = ([, name = ""]: readonly string[]): string => foldCase(name);
  const tables = new Set(trees.value.map(nameOf));
  // A virtual table may index the rows of any table, unless it only unpacks JSON.
  const isIndex = (root = ""): boolean =>
    root.startsWith("vtab") && !bytecode(connection, jsonTables)?.flat().includes(root);
  const isUnknown =
    tables.has("sqlite_sequence") || scanned.has("attached") || (isOrdered && [...scanned].some(isIndex));
  const ordered = trees.value.filter(([root]) => isOrdered && scanned.has(root));
  return { tables, ordered: isUnknown ? null : ordered.map(nameOf), virtualWrite };
}

/**
 * Whether an INSERT certainly stores each row before it computes the next. If it has triggers or RETURNING, or reads its own table,
 * SQLite first collects all rows in a temporary table.
 */
export function insertsRowByRow(connection: SqlConnection, sql: Uint8Array): boolean {
  return bytecode(connection, decoder.decode(sql))?.every(([, opcode]) => opcode !== "OpenEphemeral") === true;
}

/** Whether a table with row IDs has a BEFORE INSERT trigger. Null on failure. */
export function hasBeforeTrigger(connection: SqlConnection, table: string): boolean | null {
  const program = bytecode(connection, `INSERT INTO main.${quotedName(table)} DEFAULT VALUES`);
  return program && program.find(([, opcode]) => opcode === "Program" || opcode === "NewRowid")?.[1] === "Program";
}
