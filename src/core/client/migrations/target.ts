import {
  type Consistency,
  encodeStatement,
  type HranaRequest,
  type HranaResult,
  linearizable,
  rowsOf,
} from "../calls/mod.ts";

/** The database to migrate. */
export interface MigrationTarget {
  /** Whether the application reads the node's copy, which may lag. */
  readonly readsCopy: boolean;
  warn(text: string): void;
  send<T>(request: HranaRequest, consistency?: Consistency): Promise<T>;
}

export async function readRows<Row>(
  { send }: MigrationTarget,
  sql: string,
  consistency = linearizable,
): Promise<Row[]> {
  const { result } = await send<{ result: HranaResult }>({ stmt: encodeStatement(sql, [], true) }, consistency);
  return rowsOf(result) as Row[];
}

/** SQLite has no RAISE outside of triggers, but an invalid JSON path fails with its own text. */
export const raise = (text: string): string => `SELECT json_extract('{}', ${text})`;
