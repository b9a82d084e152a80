/**
 * A quolite node or cluster, and one of another server with the same API and flags, such as `rqlited`. Both run all the time and
 * are loaded in turns of a second. So other work on the machine affects both alike.
 */
import { join } from "node:path";
import { ClusterBench, type Place, placesWith } from "./cluster.ts";
import { type NamedLoad, warmUpLoad } from "./loads.ts";
import type { BenchContext, Result } from "./node.ts";

/** Turns with many clients before the first measurement, for the just-in-time compiler. */
const warmUpTurns = 3;

export class BesideBench {
  readonly #turns: number;
  readonly #ours: ClusterBench;
  readonly #theirs: ClusterBench;
  #isWarm = false;

  /** Starts `program`, the other server, with its default flags. */
  constructor(context: BenchContext, nodes: number, program: string) {
    const turn: BenchContext = { ...context, seconds: 1 };
    this.#turns = Math.ceil(context.seconds);
    this.#ours = new ClusterBench({ ...turn, folder: join(context.folder, "ours") }, nodes);
    this.#theirs = new ClusterBench(
      { ...turn, folder: join(context.folder, "theirs"), runtime: "compiled", binary: program, flags: [] },
      nodes,
    );
  }

  /** Returns the median turn of each side. The first turn warms up and does not count. */
  async run(load: NamedLoad, place: Place): Promise<Result> {
    if (!this.#isWarm) await this.#warmUp();
    const [ours, theirs]: [Result[], Result[]] = [[], []];
    for (let turn = 0; turn <= this.#turns; turn++) {
      ours.push(await this.#ours.runBare(load, place));
      theirs.push(await this.#theirs.runBare(load, place));
    }
    const [result, beside] = [middle(ours), middle(theirs)];
    const notes = [...notesOf(ours), ...notesOf(theirs).map((note) => `beside: ${note}`)];
    return { ...result, beside: beside.value, note: notes.join("; ") };
  }

  async #warmUp(): Promise<void> {
    for (const bench of [this.#ours, this.#theirs])
      for (const place of placesWith(bench.nodes))
        for (let turn = 0; turn < warmUpTurns; turn++) await bench.runBare(warmUpLoad, place);
    this.#isWarm = true;
  }

  async end(): Promise<void> {
    await Promise.all([this.#ours.end(), this.#theirs.end()]);
  }
}

const notesOf = (turns: readonly Result[]): readonly string[] => [...new Set(turns.flatMap(({ note = [] }) => note))];

function middle([, ...turns]: readonly Result[]): Result {
  const result = turns.toSorted((a, b) => a.value - b.value)[Math.floor((turns.length - 1) / 2)];
  if (result === undefined) throw new Error("no turn was measured");
  return result;
}
