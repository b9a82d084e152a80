/** What can go wrong at the nth operation of a write. A quota is a real one, and `injection.ts` makes the others happen. */
export type FaultKind =
  | "quota"
  | "full disk"
  | "time limit"
  | "watchdog"
  | "cancellation"
  | "disconnect"
  | "no memory"
  | "full temporary file"
  | "broken temporary file";

export interface Fault {
  readonly kind: FaultKind;
  /** Whether it strikes from then on, instead of once. */
  readonly lasts: boolean;
  /** About how many points a scenario has, from which a sample takes its step. */
  readonly usualPoints: number;
}

const onceAndLasting = (kind: FaultKind, usualPoints: number): Fault[] =>
  [false, true].map((lasts) => ({ kind, lasts, usualPoints }));

export const faults: readonly Fault[] = [
  { kind: "quota", lasts: true, usualPoints: 16 },
  ...onceAndLasting("full disk", 30),
  ...onceAndLasting("time limit", 400),
  ...onceAndLasting("no memory", 1000),
  ...onceAndLasting("full temporary file", 60),
  ...onceAndLasting("broken temporary file", 60),
  // These end a request, so they can't strike it again.
  { kind: "watchdog", lasts: false, usualPoints: 500 },
  { kind: "cancellation", lasts: false, usualPoints: 500 },
  { kind: "disconnect", lasts: false, usualPoints: 500 },
];

export const needsTimeLimit = ({ kind }: Fault): boolean => kind === "time limit" || kind === "watchdog";

/** These faults strike calls of the port for files, so the node must keep no changed page and no temporary file in memory. */
export const needsFiles = ({ kind }: Fault): boolean => kind === "full disk" || kind.endsWith("temporary file");

/** Whether the fault is a lack of something that all requests share. */
export const isShortage = ({ kind }: Fault): boolean =>
  kind === "full disk" || kind === "no memory" || kind === "full temporary file" || kind === "broken temporary file";

/** Every time limit in these scenarios. */
export const timeLimitMs = 500;
