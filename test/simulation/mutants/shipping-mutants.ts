import { alone, type Mutant, three } from "./mutant.ts";

/** Bugs in the shipping of the log. */
export const shippingMutants: readonly Mutant[] = [
  {
    name: "unshipped-changes-forgotten",
    about: "changes whose file could not be stored are in no later file",
    file: "src/core/backup/log/shipping-session.ts",
    from: "this.#changed.addSet(changed);",
    to: "",
    where: { ...alone, uses: ["shipping"], suffers: "denied uploads" },
    seedsMax: 80,
  },
  {
    name: "takeover-misses-changes",
    about: "a new leader does not ship all that has changed since the last one's newest file",
    file: "src/core/backup/log/change-history.ts",
    from: "if (entries !== 0) changed.addSet(period.pages);",
    to: "if (entries === null) changed.addSet(period.pages);",
    where: { ...three, uses: ["shipping"] },
    seedsMax: 80,
  },
  {
    name: "retention-by-time-of-day",
    about: "a clock that jumps ahead deletes restore points",
    file: "src/core/backup/log/retention.ts",
    from: "if (Math.min(...agesMs) >= ageMs)",
    to: "if (this.#deps.clock.nowMs() - header.timeMs >= ageMs)",
    where: { ...alone, uses: ["shipping", "one wrong clock"] },
    seedsMax: 80,
  },
  {
    name: "backups-dated-by-one-clock",
    about: "a restore by time returns another state after the leader's clock has jumped",
    file: "src/core/backup/log/shipping-session.ts",
    from: "const changedMs = time.timeOf(history.newest);",
    to: "const changedMs = history.newest.timeMs ?? time.timeMs();",
    where: { ...alone, uses: ["shipping", "one wrong clock"] },
    seedsMax: 80,
  },
];
