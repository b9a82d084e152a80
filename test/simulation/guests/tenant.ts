/** What the checker knows about one tenant of a hub with guests of one database. */
import type { FaultyFiles } from "../../support/faulty-files.ts";
import { check } from "../edge/edge-checks.ts";

/** Every row contains the secret of its database, so that a stray page gives itself away. */
export const secretOf = (owner: string): string => `SECRET:${owner};`;

/** Returns the owners of the secrets in these bytes, and the addresses of members. */
export function secretsIn(bytes: Uint8Array): readonly string[] {
  const text = Buffer.from(bytes).toString("latin1");
  return Array.from(text.matchAll(/SECRET:(\w+);|\b(n\d:400\d)/g), ([, owner, address]) => owner ?? address ?? "");
}

export function filesIn(disk: FaultyFiles, dir: string): readonly string[] {
  const inner = disk.list(dir, "directories").flatMap((name) => filesIn(disk, `${dir}/${name}`));
  return [...disk.list(dir).map((name) => `${dir}/${name}`), ...inner];
}

const numbers = (count: number): string =>
  `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})`;

/** Each sale also rewrites some pages of `stock`, so that a mix of two states shows. The deleted rows leave free pages behind. */
export const templateSql = [
  ...["t", "sales", "owner", "guarded", "scratch", "trinket"].map((table) => `CREATE TABLE ${table} (a)`),
  "CREATE TABLE stock (last_sale, note)",
  `${numbers(24)} INSERT INTO stock SELECT NULL, hex(randomblob(1200)) FROM s`,
  `CREATE TRIGGER sold AFTER INSERT ON sales BEGIN
    UPDATE stock SET last_sale = new.a, note = (SELECT a FROM owner) || hex(randomblob(abs(new.a * 7919) % 2500))
    WHERE rowid % 8 = new.a % 8;
  END`,
  `${numbers(40)} INSERT INTO t SELECT '${secretOf("deleted")}' || hex(randomblob(i * 100)) FROM s`,
  "DELETE FROM t",
];

/** Reads a database's secret, its sales in order, and the number of rows in `stock` that contradict them. */
export const stateSql = `SELECT json_array((SELECT a FROM owner), json((SELECT json_group_array(a) FROM sales)), (SELECT count(*) FROM stock
  WHERE last_sale IS NOT (SELECT a FROM sales WHERE a % 8 = stock.rowid % 8 ORDER BY rowid DESC LIMIT 1)))`;

export interface TenantState {
  readonly secret: string;
  readonly sales: readonly number[];
}

export function parseState(value: unknown, where: string): TenantState {
  const [secret, sales, contradictions] = JSON.parse(String(value));
  check(contradictions === 0, "a copy is a committed state of its tenant", `${where} mixes two states`);
  return { secret, sales };
}

export class Tenant {
  /** Its first name, which it keeps in its secret. */
  readonly owner: string;
  name: string;
  readonly #sent = new Set<number>();
  #acknowledged: number[] = [];
  /** The hub's sales at each comparison. Sales are only added, so each committed state is the beginning of one of these. */
  readonly #histories: (readonly number[])[] = [];
  #seen: { readonly where: string; readonly sales: readonly number[] }[] = [];

  constructor(name: string) {
    this.owner = name;
    this.name = name;
  }

  sent(sale: number): void {
    this.#sent.add(sale);
  }

  acknowledged(sale: number): void {
    this.#acknowledged.push(sale);
  }

  seen(where: string, sales: readonly number[]): void {
    this.#seen.push({ where, sales });
  }

  /** Judges all that has happened since the last call. It must be called before the hub loses writes. */
  compare({ secret, sales }: TenantState): void {
    check(secret === secretOf(this.owner), "a tenant keeps its data", `${this.name} has ${secret}`);
    const lost = this.#acknowledged.filter((sale) => !sales.includes(sale));
    check(lost.length === 0, "no acknowledged write is lost", `sales ${lost} of ${this.name}`);
    const repeated = sales.filter((sale, at) => sales.indexOf(sale) !== at);
    check(repeated.length === 0, "no write happens twice", `sales ${repeated} of ${this.name}`);
    const foreign = sales.filter((sale) => !this.#sent.has(sale));
    check(foreign.length === 0, "no write reaches another tenant", `sales ${foreign} in ${this.name}`);
    this.#histories.push(sales);
    for (const seen of this.#seen) {
      const isCommitted = this.#histories.some((history) => seen.sales.every((sale, at) => history[at] === sale));
      check(isCommitted, "a copy is a committed state of its tenant", `${seen.where} had the sales ${seen.sales}`);
    }
    this.#acknowledged = [];
    this.#seen = [];
  }
}
