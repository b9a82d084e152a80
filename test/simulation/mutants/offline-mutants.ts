import { type Mutant, three } from "./mutant.ts";

/** Bugs in what a node shows after a restart, before it has heard from a leader. */
export const offlineMutants: readonly Mutant[] = [
  {
    name: "commit-mark-only-at-stop",
    about: "a node that crashes and restarts without a leader serves its last checkpoint, however old",
    file: "src/core/cluster/copy/copy-age.ts",
    from: "this.#cancelSave = this.#ports.timers.after(saveAfterMs, () => this.#save());",
    to: "",
    where: three,
    seedsMax: 30,
  },
  {
    name: "restart-shows-whole-log",
    about: "a restarted node shows entries that were never committed",
    file: "src/core/cluster/host/recovered-event.ts",
    from: "recovered.commitMark?.index ?? 0",
    to: "recovered.commitMark === null ? 0 : lastIndex",
    where: { ...three, suffers: "power loss" },
    seedsMax: 60,
  },
];
