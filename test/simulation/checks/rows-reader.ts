import { equalBytes, logIndex } from "../../../src/core/base/mod.ts";
import type { RowChanges, RowPosition, RowRead, SettingsService } from "../../../src/core/service/mod.ts";
import { type IsErased, RowCutter } from "../../../src/core/storage/rows/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import type { Thread } from "../harness/thread.ts";
import type { RaftSafety } from "./raft-safety.ts";

/** A node's process, with the parts that streams of changes use. */
export interface RowsNode {
  readonly name: string;
  readonly thread: Thread;
  readonly rowChanges: RowChanges;
  readonly settings: Pick<SettingsService, "current">;
}

/** Mean pause between two reads. Some are so long that the changes are no longer in memory. */
const pauseMs = 40;
const longChance = 0.03;
const longMs = 4_000;
/** Events after which no node may have some changes. */
const losses = [
  "disk full",
  "disks nearly full",
  "bit rot",
  "disk replaced",
  "member lost its disk",
  "changes before a gap erased",
] as const;
/** Longest time that it waits for a node to commit more. */
const idleMs = 2_000;
/** Interval at which a reader notices that its node has died. */
const checkMs = 500;

/** Returns whether anything has happened that may cost recorded changes. */
export const mayLackChanges = ({ coverage }: Simulation): boolean => losses.some((name) => coverage.count(name) > 0);

/**
 * Reads the row changes of the cluster, each time through another node. Checks that every committed change comes once, in order
 * and as the log has it.
 */
export class RowsReader {
  readonly #sim: Simulation;
  readonly #safety: RaftSafety;
  readonly #rng: Rng;
  /** The newest process of each machine. */
  readonly #nodes: ReadonlyMap<string, RowsNode>;
  readonly #mayBeDropped: (database: string) => boolean;
  /** Null: row changes were not recorded the last time. */
  #place: RowPosition | null = null;
  #node: RowsNode | null = null;
  /** True once the run waits for this reader. With long pauses it could miss its time on a sound cluster. */
  #isAwaited = false;

  constructor(
    sim: Simulation,
    safety: RaftSafety,
    nodes: ReadonlyMap<string, RowsNode>,
    mayBeDropped: (database: string) => boolean,
  ) {
    this.#mayBeDropped = mayBeDropped;
    this.#sim = sim;
    this.#safety = safety;
    this.#rng = sim.rng("reader of rows");
    this.#nodes = nodes;
    this.#goOn();
    this.#watch();
  }

  /** Returns whether all changes up to this entry were read, as far as they were recorded. */
  hasRead(index: number): boolean {
    this.#isAwaited = true;
    return this.#place === null || this.#place.index >= index;
  }

  #goOn(): void {
    this.#node = null;
    const meanMs = this.#rng.chance(longChance) && !this.#isAwaited ? longMs : pauseMs;
    this.#sim.at(this.#sim.nowMs + this.#rng.wait(meanMs), () => this.#ask());
  }

  #watch(): void {
    this.#sim.at(this.#sim.nowMs + checkMs, () => {
      if (this.#node?.thread.isDead === true) this.#goOn();
      this.#watch();
    });
  }

  #ask(): void {
    const nodes = [...this.#nodes.values()].filter(({ thread }) => !thread.isDead);
    const node = nodes[this.#rng.below(Math.max(1, nodes.length))];
    if (node === undefined) {
      this.#goOn();
      return;
    }
    this.#node = node;
    node.thread.at(this.#sim.nowMs, () => void this.#read(node));
  }

  async #read(node: RowsNode): Promise<void> {
    const { capture } = node.settings.current;
    if (this.#place === null) {
      if (capture !== null) this.#place = { index: capture.since, row: 0 };
    } else {
      const read = await node.rowChanges.read(this.#place);
      if (this.#node !== node) return;
      this.#check(node, this.#place, read);
      if (read.type === "end") {
        this.#awaitCommit(node);
        return;
      }
    }
    this.#goOn();
  }

  /** Reads on as soon as the node commits something. Its log may have more entries then, which nobody may see yet. */
  #awaitCommit(node: RowsNode): void {
    const end = (goOn: () => void): void => {
      unwatch();
      cancel();
      if (this.#node === node) goOn();
    };
    const cancel = this.#sim.after(idleMs, () => end(() => this.#goOn()));
    const unwatch = node.rowChanges.onCommit(() =>
      end(() => node.thread.at(this.#sim.nowMs, () => void this.#read(node))),
    );
  }

  #check(node: RowsNode, place: RowPosition, read: RowRead): void {
    const { capture } = node.settings.current;
    if (read.type === "missing") {
      // A node that starts may not know yet that the cluster has dropped them.
      const isDropped = capture === null || capture.since > place.index || !this.#safety.hasRecordedSince(place.index);
      const isExcused = isDropped || mayLackChanges(this.#sim);
      if (!isExcused)
        this.#fail("recorded changes can be had", `${node.name} at ${place.index}: ${JSON.stringify(read)}`);
      this.#sim.coverage.hit("reader of changes told of a gap");
      this.#place = null;
      return;
    }
    const { index } = read;
    const committedIndex = this.#safety.commitIndexOf(node.name);
    if (index > committedIndex)
      this.#fail("only committed changes can be read", `${node.name}: entry ${index}; committed are ${committedIndex}`);
    const past = read.type === "end" ? index + 1 : index;
    for (let missed = place.index + 1; missed < past; missed++)
      if (this.#safety.rowsOf(missed) !== null)
        this.#fail(
          "readers get every change",
          `${node.name}: ${read.type} ${index} after ${place.index}, without ${missed}`,
        );
    if (read.type === "end") {
      if (index > place.index) this.#place = { index, row: 0 };
      return;
    }
    const rows = this.#safety.rowsOf(index);
    const isPart = read.type === "rows" && (read.firstRow > 0 || !read.isLast);
    const isRight =
      read.type === "loaded"
        ? rows === "load"
        : rows instanceof Uint8Array && (isPart || this.#matches(rows, read.changes));
    if (index <= place.index || !isRight)
      this.#fail(
        "readers get the changes that the log has",
        `${node.name}: ${read.type} ${index} after ${place.index}`,
      );
    this.#sim.coverage.hit(read.type === "loaded" ? "reader of changes told of a load" : "changes read");
    this.#place = read.type === "loaded" ? { index: logIndex(index), row: 0 } : read.next;
  }

  /** Returns whether the changes are those of the log. Those of dropped databases may have been erased from the archive. */
  #matches(logged: Uint8Array, found: Uint8Array): boolean {
    if (equalBytes(logged, found)) return true;
    const erasedRows = new Set<number>();
    withErased(found, (database, row) => {
      if (database === erasedName) erasedRows.add(row);
      return false;
    });
    const expected = withErased(logged, (database, row) => erasedRows.has(row) && this.#mayBeDropped(database));
    return erasedRows.size > 0 && equalBytes(expected, found);
  }

  #fail(property: string, message: string): never {
    const violation = new Violation(property, message);
    this.#sim.fail(violation);
    throw violation;
  }
}

/** The database of the placeholder that stands for an erased change. */
const erasedName = "?";

/** Returns an entry's changes with placeholders instead of those that `isErased` selects. */
function withErased(changes: Uint8Array, isErased: IsErased): Uint8Array {
  let whole = new Uint8Array(0);
  const cutter = new RowCutter(
    Number.MAX_SAFE_INTEGER,
    (piece) => {
      whole = piece.changes.slice();
    },
    isErased,
  );
  cutter.add(changes);
  cutter.end();
  return whole;
}
