/** Decides which of the sweep's cases are flagged, and formats them. */
import { markdown, median, short } from "./report.ts";
import type { Cost } from "./sweep-load.ts";

export interface Finding {
  readonly name: string;
  /** `rqlite` is null if it was not measured. */
  readonly turns: readonly { readonly own: Cost; readonly baseline: Cost; readonly rqlite: Cost | null }[];
}

const flagFactor = 3;
const suspectFactor = 2;

/** Returns a median ratio, or null if there is nothing to compare with, as for the log entries of a read. */
function ratioOf({ turns }: Finding, side: "baseline" | "rqlite", measure: keyof Cost): number | null {
  const ratios = turns.flatMap(({ own, [side]: other }) => (other?.[measure] ? own[measure] / other[measure] : []));
  return ratios.length < turns.length ? null : median(ratios);
}

/** Log entries count too, because each waits for the disk and the network, which CPU time doesn't show. */
const ratiosOf = (finding: Finding): readonly (number | null)[] => [
  ratioOf(finding, "baseline", "cpuUs"),
  ratioOf(finding, "rqlite", "cpuUs"),
  ratioOf(finding, "baseline", "entries"),
];

const exceeds = (finding: Finding, factor: number): boolean => ratiosOf(finding).some((ratio) => (ratio ?? 0) > factor);

export const isFlagged = (finding: Finding): boolean => exceeds(finding, flagFactor);

/** Whether a single turn can't clear a case. `history` has all turns of the baseline, so that one slow turn of it hides nothing. */
export function isSuspect(finding: Finding, history: readonly Cost[]): boolean {
  const usualUs = median(history.map(({ cpuUs }) => cpuUs));
  return exceeds(finding, suspectFactor) || finding.turns.some(({ own }) => own.cpuUs > flagFactor * usualUs);
}

function cellOf(ratio: number | null): string {
  if (ratio === null) return "";
  return ratio > flagFactor ? `**${ratio.toFixed(1)}×**` : `${ratio.toFixed(1)}×`;
}

export const findingsTable = (findings: readonly Finding[]): string =>
  markdown(
    ["case", "CPU time", "against plain", "against rqlite", "log entries", "against plain"],
    findings.map((finding) => {
      const [plain = "", rqlite = "", entries = ""] = ratiosOf(finding).map(cellOf);
      const own = (measure: keyof Cost): number => median(finding.turns.map((turn) => turn.own[measure]));
      return [finding.name, `${short(own("cpuUs"))} µs`, plain, rqlite, own("entries").toFixed(2), entries];
    }),
  );
