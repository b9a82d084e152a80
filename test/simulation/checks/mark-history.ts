import { Violation } from "../harness/simulation.ts";
import { type Epoch, never, type Span } from "../workload/workload-context.ts";

/** A row that one request wrote. Nothing changes or removes it. */
interface Mark extends Span {
  readonly by: string;
  /** The database that contains it, if known. Null also means that the write was refused. */
  readonly epoch: Epoch | null;
  readonly mayHaveHappened: boolean;
}

interface Scan extends Span {
  readonly by: string;
  readonly epoch: Epoch;
  /** In the order of the rows. */
  readonly numbers: readonly number[];
  /** False if the scan may have seen an older state. */
  readonly isNewest: boolean;
  /** The process whose state it was, or null if that is unknown. */
  readonly source: string | null;
}

/** Rows that were written once each, and the results of scans. */
export class MarkHistory {
  readonly #marks = new Map<number, Mark>();
  readonly #scans: Scan[] = [];
  readonly #isOrdered: boolean;

  /** `isOrdered`: whether scans return the rows in the order of their commits. */
  constructor({ isOrdered } = { isOrdered: true }) {
    this.#isOrdered = isOrdered;
  }

  /** Records a write. `epoch` is the database in the answer, if it had one. */
  wrote(number: number, span: Span, by: string, epoch: Epoch): void {
    this.#marks.set(number, { ...span, by, epoch, mayHaveHappened: true });
  }

  refused(number: number, span: Span, by: string): void {
    this.#marks.set(number, { ...span, by, epoch: null, mayHaveHappened: false });
  }

  unknown(number: number, calledAt: number, by: string): void {
    this.#marks.set(number, { calledAt, returnedAt: never, by, epoch: null, mayHaveHappened: true });
  }

  scanned(scan: Scan): void {
    this.#scans.push(scan);
  }

  judge(): void {
    const scans = this.#scans.toSorted((left, right) => left.calledAt - right.calledAt);
    for (const scan of scans) this.#judgeScan(scan);
    if (this.#isOrdered) this.#judgeOrder(scans);
    // A later scan must contain everything that an earlier one contained.
    for (const [at, scan] of scans.entries()) {
      const found = new Set(scan.numbers);
      const isBefore = (other: Scan): boolean =>
        other.epoch === scan.epoch &&
        other.returnedAt < scan.calledAt &&
        (scan.isNewest || (scan.source !== null && scan.source === other.source));
      const earlier = scans.slice(Math.max(0, at - 20), at).find(isBefore);
      const lost = earlier?.numbers.find((number) => !found.has(number));
      if (lost !== undefined)
        fail(
          "no write that was seen is lost",
          `row ${lost}, which ${earlier?.by} saw, is not there for ${scan.by} later`,
        );
    }
  }

  /** Rows are only added. So of two scans, one is a prefix of the other. */
  #judgeOrder(scans: readonly Scan[]): void {
    const longest = new Map<Epoch, Scan>();
    for (const scan of scans)
      if (scan.numbers.length > (longest.get(scan.epoch)?.numbers.length ?? -1)) longest.set(scan.epoch, scan);
    for (const { numbers, epoch, by, calledAt } of scans) {
      const whole = longest.get(epoch);
      const at = numbers.findIndex((number, place) => number !== whole?.numbers[place]);
      if (at < 0) continue;
      fail(
        "there is one history",
        `row ${at} of database ${epoch} was ${numbers[at]} for ${by} (called ${calledAt}) and ${whole?.numbers[at]} for ${whole?.by}`,
      );
    }
  }

  #judgeScan({ numbers, epoch, calledAt, returnedAt, by, isNewest }: Scan): void {
    const found = new Set(numbers);
    if (found.size !== numbers.length) {
      const twice = numbers.find((number, at) => numbers.indexOf(number) !== at);
      fail("nothing happens twice", `row ${twice} is there twice for ${by} (database ${epoch}, called ${calledAt})`);
    }
    for (const number of found) {
      const mark = this.#marks.get(number);
      if (mark === undefined) fail("nothing is there that nobody wrote", `row ${number} is there for ${by}`);
      if (!mark.mayHaveHappened)
        fail(
          "no refused write is visible",
          `row ${number}, which ${mark.by} was refused, is there for ${by} (called ${calledAt})`,
        );
      if (mark.calledAt > returnedAt) fail("nothing is seen before it is sent", `row ${number} for ${by}`);
      if (mark.epoch !== null && mark.epoch !== epoch)
        fail("a write is in one database", `row ${number} was put into database ${mark.epoch} and is in ${epoch}`);
    }
    for (const [number, mark] of this.#marks) {
      if (!isNewest || mark.epoch !== epoch || mark.returnedAt > calledAt || found.has(number)) continue;
      fail(
        "no acknowledged write is lost",
        `row ${number}, acknowledged to ${mark.by} (called ${mark.calledAt}, returned ${mark.returnedAt}), is not there for ${by} (called ${calledAt}, returned ${returnedAt}) in database ${epoch}`,
      );
    }
  }
}

function fail(property: string, message: string): never {
  throw new Violation(property, message);
}
