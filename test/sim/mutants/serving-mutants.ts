import type { Mutant } from "./mutant.ts";

const alone = { voters: 1, replicas: 0, httpThreads: 2 };
const three = { voters: 3, replicas: 0, httpThreads: 2 };

/** Bugs of the threads that serve clients. */
export const servingMutants: readonly Mutant[] = [
  {
    name: "thread-takes-commits-late",
    about: "a serving thread reads without the writes that were acknowledged since its last view",
    file: "src/core/cluster/host/open-store.ts",
    from: "this.otherReaders?.changed();",
    to: "",
    where: alone,
    seedsMax: 20,
  },
  {
    name: "thread-leads-for-ever",
    about: "a serving thread answers weak reads after its node has lost an election",
    file: "src/core/server/serving/thread-reads.ts",
    from: "levels: view.levels,",
    to: "levels: [...view.levels, ...(this.#view?.levels ?? [])].filter((one, at, all) => all.indexOf(one) === at),",
    where: three,
    seedsMax: 40,
  },
  {
    name: "checkpoint-overtakes-thread",
    about: "a checkpoint overwrites pages of the snapshot that a serving thread reads",
    file: "src/core/cluster/host/open-store.ts",
    from: "if (this.otherReaders === null) copy(order);",
    to: "if (this.otherReaders === null || order.index > 0) copy(order);",
    where: alone,
    seedsMax: 60,
  },
];
