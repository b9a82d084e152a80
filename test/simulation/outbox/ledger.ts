/** What the checker knows about the writes that were added to outboxes, and the rules that they must follow. */
import type { OutboxRow, OutboxStatus } from "../../../src/core/service/mod.ts";
import { check } from "../edge/edge-checks.ts";

/** A database of the hub. Its name is null for the default one. */
export interface Shop {
  name: string | null;
}

export const shopSql = [
  "CREATE TABLE sales (a, note)",
  "CREATE TABLE receipts (a NOT NULL)",
  "CREATE TABLE gate (is_open)",
  "INSERT INTO gate VALUES (0)",
];

export interface Write {
  readonly number: number;
  readonly shop: Shop;
  /** A picky write fails while its shop's gate is closed, and a doomed one always. Both fail in their second statement. */
  readonly kind: "sound" | "picky" | "doomed";
  /** A barred write was refused or forgotten. An excused one may have been lost by a restored hub. */
  fate: "open" | "applied" | "barred" | "excused";
}

export function statementsOf({ number, kind }: Write, note: string): [string, ...(string | number)[]][] {
  const receipt = { sound: "?", picky: "(SELECT ? FROM gate WHERE is_open)", doomed: "nullif(?1, ?1)" }[kind];
  return [
    [`INSERT INTO sales VALUES (?, substr(?, 1, 3000)) -- write ${number}`, number, note],
    [`INSERT INTO receipts VALUES (${receipt})`, number],
  ];
}

export const numberOf = ({ body }: OutboxRow): number => Number(/-- write (\d+)/.exec(body)?.[1]);

/** What one device has to do about a write. */
export interface Duty {
  readonly write: Write;
  /** False if the device may not have the write, because an answer was lost. */
  readonly isCertain: boolean;
  /** What `add` has returned, unless its answer was lost. */
  readonly id: string | null;
  /** The write has taken its place in the order between these times. */
  readonly fromMs: number;
  readonly untilMs: number;
}

/** A device that has sent all that it can. */
export interface SettledDevice {
  readonly name: string;
  /** By the number of their write. */
  readonly duties: Map<number, Duty>;
  readonly status: OutboxStatus;
  /** False if the database is gone, or the device's token is for another. */
  reaches(shop: Shop): boolean;
}

const constraintError = "NOT NULL constraint failed: receipts.a";
const isGivenUp = ({ error }: OutboxRow): boolean =>
  error?.startsWith("the hub no longer has this write's database") === true;

/** No quota in these runs is above 64 KiB. */
const exceedsQuota = ({ code, body }: OutboxRow): boolean => code === "SQLITE_FULL" && body.length > 65_536;

export class Ledger {
  readonly #writes: Write[] = [];
  /** The place of each write that the hub has now, among those of its database. */
  #places = new Map<Write, number>();

  get count(): number {
    return this.#writes.length;
  }

  create(shop: Shop, kind: Write["kind"]): Write {
    const write: Write = { number: this.#writes.length, shop, kind, fate: "open" };
    this.#writes.push(write);
    return write;
  }

  /** Allows a restored hub to lack the writes that have been created so far, except those that it had at the last audit. */
  excuseOpenWrites(isAffected: (shop: Shop) => boolean): void {
    for (const write of this.#writes) if (write.fate === "open" && isAffected(write.shop)) write.fate = "excused";
  }

  /** `sales` has the numbers in each database that exists, in the order of their rows. Ends the duties that have been fulfilled. */
  audit(sales: ReadonlyMap<Shop, readonly number[]>, devices: readonly SettledDevice[]): void {
    this.#places = new Map();
    for (const [shop, numbers] of sales) for (const number of numbers) this.#found(shop, number);
    for (const write of this.#writes) {
      const isMissing = write.fate === "applied" && sales.has(write.shop) && !this.#places.has(write);
      check(!isMissing, "an applied write stays", `write ${write.number}`);
    }
    for (const device of devices) {
      this.#checkRejections(device);
      this.#checkOrder(device);
      this.#endDuties(device);
    }
    for (const write of this.#places.keys()) write.fate = "applied";
  }

  #found(shop: Shop, number: number): void {
    const write = this.#writes[number];
    const where = `write ${number} in ${shop.name ?? "the default database"}`;
    check(write?.shop === shop, "a write goes only to its own database", where);
    if (write === undefined) return;
    check(!this.#places.has(write), "no write is applied twice", where);
    check(write.fate !== "barred", "a refused or forgotten write is never applied", where);
    this.#places.set(write, this.#places.size);
  }

  #checkRejections({ name, duties, status }: SettledDevice): void {
    const numbers = status.rejected.map(numberOf);
    check(new Set(numbers).size === status.rejected_count, "each rejected write is listed once", `${name}: ${numbers}`);
    for (const row of status.rejected) {
      const write = this.#writes[numberOf(row)];
      const duty = duties.get(numberOf(row));
      const where = `${name}: write ${numberOf(row)}, ${row.id}, ${row.error}`;
      check(duty !== undefined || write?.fate === "excused", "a finished write doesn't return as rejected", where);
      check((duty?.id ?? row.id) === row.id, "a rejected write has the ID that add has returned", where);
      if (write === undefined || isGivenUp(row) || exceedsQuota(row)) continue;
      check(write.kind !== "sound", "a passing obstacle rejects nothing", where);
      check(row.error?.includes(constraintError) === true, "a rejected write has its error", where);
      check(!this.#places.has(write), "no write is both applied and rejected", where);
    }
  }

  #checkOrder({ name, duties }: SettledDevice): void {
    const applied = [...duties.values()].flatMap((duty) => {
      const place = this.#places.get(duty.write);
      return place === undefined || duty.write.fate === "excused" ? [] : { ...duty, place };
    });
    for (const { write, place, untilMs } of applied) {
      const overtaker = applied.find(
        (one) => one.write.shop === write.shop && one.fromMs > untilMs && one.place < place,
      );
      check(!overtaker, "writes are applied in order", `${name}: ${overtaker?.write.number} before ${write.number}`);
    }
  }

  #endDuties({ name, duties, status, reaches }: SettledDevice): void {
    const rejected = new Set(status.rejected.map(numberOf));
    const others = [...duties.values()].filter(({ write }) => !rejected.has(write.number));
    const mayBeHeld = others.filter(({ write }) => status.pending > 0 && !reaches(write.shop));
    const missing = others.filter(
      ({ write, isCertain }) => isCertain && write.fate === "open" && !this.#places.has(write),
    );
    const where = `${name} has ${status.pending} pending (${status.problem}), and the hub lacks ${missing.map(({ write }) => write.number)}`;
    check(
      missing.length <= status.pending && missing.every((duty) => mayBeHeld.includes(duty)),
      "no confirmed write vanishes",
      where,
    );
    check(status.pending === 0 || status.problem !== null, "writes that wait have a problem", where);
    check(status.pending === 0 || mayBeHeld.length > 0, "only held writes stay pending", where);
    for (const duty of others) if (!mayBeHeld.includes(duty)) duties.delete(duty.write.number);
  }
}
