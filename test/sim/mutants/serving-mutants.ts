import type { Mutant } from "./mutant.ts";

const alone = { voters: 1, replicas: 0, httpThreads: 2 };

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
];
