import type { Mutant } from "./mutant.ts";

const alone = { voters: 1, replicas: 0, httpThreads: 2 };

/** Bugs of the threads that serve clients. */
export const servingMutants: readonly Mutant[] = [
  {
    name: "thread-takes-commits-late",
    about: "a serving thread reads without the writes that were acknowledged since its last view",
    file: "src/core/cluster/host/open-store.ts",
    from: "this.otherReaders?.committed(this.history.since(before), through - before);",
    to: "",
    where: { ...alone, favors: ["register write", "register read"] },
    seedsMax: 40,
  },
  {
    name: "thread-keeps-weak-reads",
    about: "a serving thread goes on answering weak reads after its node has lost an election",
    file: "src/core/server/serving/thread-reads.ts",
    from: "levels: view.levels,",
    to: 'levels: this.#view?.levels.includes("weak") ? this.#view.levels : view.levels,',
    where: { ...alone, voters: 2 },
    seedsMax: 20,
  },
  {
    name: "checkpoint-overtakes-thread",
    about: "a checkpoint overwrites pages that a serving thread still reads",
    file: "src/core/cluster/host/open-store.ts",
    from: "this.otherReaders.leaveBefore(command.index).then(() => copy(command));",
    to: "copy(command);",
    where: { ...alone, httpThreads: 3 },
    seedsMax: 20,
  },
];
