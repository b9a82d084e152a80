/** One step of a targeted fault: it waits for a disk access, and then injects a fault into it or only lets the next step begin. */
export interface TargetedFaultStep {
  readonly call: RegExp;
  /** Whether only the main thread's accesses count. */
  readonly isInline?: boolean;
  readonly fault: "kill" | "power loss" | "I/O error" | "hang" | null;
}

const logSync = /^sync \S+\.log$/;
const dirSync = /^sync folder /;

const afterDownload = (rename: RegExp): readonly TargetedFaultStep[] => [
  { call: rename, fault: null },
  { call: /^sync \S+\/snapshot$/, fault: null },
  { call: /^sync \S+\/checkpoint$/, fault: "power loss" },
];

/** Faults in windows of one or two disk accesses, which random faults hit only once in hundreds of seeds. */
export const targetedFaults = {
  /** The killed process leaves entries in the operating system's cache, and its successor writes behind them. */
  "power loss after a kill": [
    { call: logSync, fault: "kill" },
    { call: logSync, fault: "power loss" },
  ],
  /** Once a checkpoint has made a loaded file the base, the next start renames it. */
  "power loss after an image's rename": [
    { call: /^sync \S+\/image-\d+\.sqlite$/, fault: null },
    { call: /^sync \S+\/checkpoint$/, fault: "kill" },
    { call: /^rename \S+\/image-\d+\.sqlite \S+\/db\.sqlite$/, fault: null },
    { call: dirSync, fault: "power loss" },
  ],
  /** The next checkpoint would sync the snapshot's pages. */
  "power loss after a downloaded image": afterDownload(/^rename \S+\/fetch\.tmp /),
  "power loss after a downloaded patch": afterDownload(/^rename \S+\/patch\.tmp /),
  /** A recycled segment has its new name, but still its old header. */
  "kill in a new segment": [
    { call: /^rename \S+ \S+\.log$/, fault: null },
    { call: dirSync, fault: "kill" },
  ],
  /** The node restarts before new entries or a checkpoint can hide what the truncation has left behind. */
  "kill after a truncation": [
    { call: /^sync \S+\/truncation$/, fault: null },
    { call: logSync, fault: "kill" },
  ],
  /** The entry that installs the file may survive, although the node fails. */
  "I/O error after an upload": [
    { call: /^rename \S+\/upload-\d+\.tmp /, fault: null },
    { call: logSync, fault: "I/O error" },
  ],
  /** Only a read replica or a lone voter syncs on its main thread, and only after a run of short writes. */
  "hang in an inline write": [{ call: logSync, isInline: true, fault: "hang" }],
} as const satisfies Record<string, readonly TargetedFaultStep[]>;

export type TargetedFaultName = keyof typeof targetedFaults;

export function targetedFaultNamed(text: string): TargetedFaultName {
  if (Object.hasOwn(targetedFaults, text)) return text as TargetedFaultName;
  throw new Error(`expected one of the targeted faults ${Object.keys(targetedFaults).join(", ")}, found "${text}"`);
}
