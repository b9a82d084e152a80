import type { LogIndex } from "../../base/mod.ts";
import type { EntryBatch } from "../files/mod.ts";
import { buffersOf, type FromEngine, noResults, type ThreadPorts } from "../work/mod.ts";

type Report<Type> = Omit<Extract<FromEngine, { type: Type }>, "logBytes" | "syncMs">;
type Executed = Report<"executed">;
/** The outcome of an operation that appends this node's own entries. */
export type Written = Pick<Executed, "ticket" | "term"> & Partial<Executed>;

/** Holds back the reports about new entries until the log has been synced. */
export class LogReports {
  readonly #ports: ThreadPorts<FromEngine>;
  #unsynced: ((Executed | Report<"appended">) & { logBytes: number; syncMs: number })[] = [];

  constructor(ports: ThreadPorts<FromEngine>) {
    this.#ports = ports;
  }

  get waiting(): number {
    return this.#unsynced.length;
  }

  /** Reports this node's own entries. `entries`, unless null, are posted immediately so that replication overlaps the sync. */
  executed(written: Written, lastIndex: LogIndex, rows: Executed["rows"], entries: EntryBatch | null): void {
    const { ticket, term, frames = [], results = noResults, settings = null } = written;
    let { answers = [] } = written;
    if (entries !== null) {
      this.#ports.post({ type: "logged", ticket, term, entries, answers }, [entries.bytes.buffer]);
      answers = [];
    }
    this.#unsynced.push({
      type: "executed",
      ticket,
      term,
      lastIndex,
      frames,
      results,
      answers,
      settings,
      rows,
      logBytes: 0,
      syncMs: 0,
    });
  }

  /** Reports entries received from the leader. */
  appended(report: Omit<Report<"appended">, "type">): void {
    this.#unsynced.push({ type: "appended", ...report, logBytes: 0, syncMs: 0 });
  }

  /** Syncs the log and posts the waiting reports, if there are any. The first report carries the bytes and sync time of all. */
  sync(log: { flush(): number }): void {
    const reports = this.#unsynced;
    if (reports[0] === undefined) return;
    const { clock, post } = this.#ports;
    const beganMs = clock.monotonicMs();
    reports[0].logBytes = log.flush();
    reports[0].syncMs = clock.monotonicMs() - beganMs;
    this.#unsynced = [];
    for (const report of reports)
      post(report, report.type === "executed" && report.results !== noResults ? buffersOf(report.results) : []);
  }
}
