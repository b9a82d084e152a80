import { done, failed, type Outcome } from "../../base/mod.ts";
import type { SqlRequest } from "../../requests/local/mod.ts";
import { localSql } from "../../requests/local/mod.ts";
import { housekeeper, internalOptions, OwnSql, type OwnStatement, type Service } from "../../service/mod.ts";
import { outboxKeys, type SettledWrite, settledWriteOf, settledWritesQuery } from "../../sql/request/mod.ts";
import { type DatabaseChoice, optionsOf, plainOptions } from "../../sql/results/mod.ts";
import type { Overlay } from "../../storage/work/mod.ts";

export type LocalStatements = Parameters<typeof localSql>[0];

/** A file's mark (see `outbox-mark.ts`). */
export interface CopiedMark {
  readonly through: number;
  /** How many of the writes before `through` this hub has never run, because it was restored to a state before them. */
  readonly lostCount: number;
}

export interface CopiedMarks {
  /** By the hash of the file. */
  readonly marks: ReadonlyMap<string, CopiedMark>;
  /** The mark of a file that was born at this time or earlier may have expired. */
  readonly horizonMs: number;
}

/** A database of the copy. Without `overlay`, its newest state is read. */
interface Place extends DatabaseChoice {
  readonly overlay?: Overlay | undefined;
}

const marksSql = `SELECT wanted.value, mark.seq, mark.failed FROM json_each(?1) AS wanted
  CROSS JOIN main.sqlite_requests AS mark WHERE mark.key = unhex(wanted.value)`;
const catchUpMsMax = 60_000;

/** Reads the rows that a hub keeps about outboxes, from a guest's own copy. */
export class CopyReads {
  readonly #local: LocalStatements;
  readonly #service: Pick<Service, "submit">;

  constructor(local: LocalStatements, service: Pick<Service, "submit">) {
    this.#local = local;
    this.#service = service;
  }

  /** Resolves to whether the copy now has all that the hub had committed before this call. */
  async catchUp(): Promise<boolean> {
    const options = internalOptions("linearizable", plainOptions, catchUpMsMax);
    return (await new OwnSql(this.#service, housekeeper).query(["SELECT 1"], options)).ok;
  }

  /** `files` are hashes. Resolves to null if the database doesn't exist. */
  async marks(files: readonly string[], place: Place): Promise<Outcome<CopiedMarks | null>> {
    const keys = [outboxKeys.horizon, ...files.map(outboxKeys.mark)];
    const rows = await this.#query<readonly [string, number, number]>([marksSql, JSON.stringify(keys)], place);
    if (!rows.ok || rows.value === null) return rows.ok ? done(null) : rows;
    const byKey = new Map(rows.value.map(([key, through, lostCount]) => [key, { through, lostCount }]));
    const marks = new Map<string, CopiedMark>();
    for (const file of files) {
      const mark = byKey.get(outboxKeys.mark(file));
      if (mark !== undefined) marks.set(file, mark);
    }
    return done({ marks, horizonMs: byKey.get(outboxKeys.horizon)?.through ?? 0 });
  }

  /** Returns the rejected writes of these files that have since been applied or discarded. */
  async settledWrites(files: readonly string[], place: Place): Promise<Outcome<readonly SettledWrite[]>> {
    const rows = await this.#query<readonly unknown[]>(settledWritesQuery(files), place);
    return rows.ok ? done((rows.value ?? []).map(settledWriteOf)) : rows;
  }

  async #query<Row>(statement: OwnStatement, { overlay, ...choice }: Place): Promise<Outcome<readonly Row[] | null>> {
    const placed = (work: SqlRequest): SqlRequest => (overlay === undefined ? work : { ...work, overlay });
    const sql = localSql({ statements: (work, caller) => this.#local.statements(placed(work), caller) });
    const rows = await sql.query<Row>(statement, internalOptions("none", optionsOf(choice)));
    if (rows.ok) return rows;
    const { error } = rows;
    if (error.type === "text" && error.code === "NO_SUCH_DATABASE") return done(null);
    return failed("message" in error ? error.message : error.type);
  }
}
