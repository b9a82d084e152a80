/** Any thread counts a rerun in the node's shared cells, so that messages carry nothing extra and other requests pay nothing. */
import { type RerunReason, rerunReasons } from "../../sql/results/mod.ts";
import { firstRerunCell } from "./cancel-tokens.ts";

const cellOf = (reason: RerunReason): number => firstRerunCell + rerunReasons.indexOf(reason);

/** `cells` are those of the cancel tokens. */
export function countRerun(cells: Int32Array, reason: RerunReason, requests = 1): void {
  Atomics.add(cells, cellOf(reason), requests);
}

/** Returns the number of reruns since startup, by reason. A count restarts from 0 at 2^32, which Prometheus takes for a reset. */
export const rerunCounts = (cells: Int32Array): Readonly<Record<string, number>> =>
  Object.fromEntries(rerunReasons.map((reason) => [reason, Atomics.load(cells, cellOf(reason)) >>> 0]));
