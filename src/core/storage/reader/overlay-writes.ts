/** Runs the writes of a guest's outbox on top of an overlay, with the code and the rules of the hub (see `storage/work/overlay.ts`). */
import { Budget, present, Reservation } from "../../base/mod.ts";
import { unlessDiskFull } from "../../ports/mod.ts";
import { StatementRunner } from "../../sql/executor/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { foreignKeysFor, type OutboxRun, parseBatch } from "../../sql/request/mod.ts";
import { failedReply, plainFailure, type RunLimit, unavailable } from "../../sql/results/mod.ts";
import { NoMemoryError, type SqlConnection, type TransactionStore } from "../../sql/sqlite/mod.ts";
import { OverlaidPages, PendingPages } from "../files/mod.ts";
import {
  type ExtendResult,
  MeasuredMemory,
  type MemoryShare,
  type Overlay,
  overlayName,
  type StatementRequest,
  spareSlot,
  type ThreadResult,
} from "../work/mod.ts";
import { OverlayPages } from "./overlay-pages.ts";
import type { ReaderView } from "./snapshot-connections.ts";

const writeMsMax = 1_000;
const cacheBytes = 2 * 1024 * 1024;
/** What one request may add to the database. */
const changedBytesMax = 64 * 1024 * 1024;
/** An overlay leaves this much of the disk free, because the outbox can't drain without room for rejected writes. */
const freeBytesMin = 1024 * 1024;

/** Only one connection uses these pages, so its cache is never out of date. */
class ChangedPages extends OverlaidPages implements TransactionStore {
  stamp = 0;
  readonly view = 0;
  readonly #before: OverlayPages;

  constructor(before: OverlayPages, pending: PendingPages) {
    super(pending);
    this.#before = before;
    this.begin(before);
  }

  pin(): void {}
  release(): void {}

  override onCommit(): void {
    this.stamp++;
  }

  override readBefore(pgno: number, into: Uint8Array): void {
    this.#before.readPage(pgno, into);
  }
}

export class OverlayWrites {
  readonly #view: ReaderView;
  /** For changed pages. The excess spills to a file. */
  readonly #memory: Budget;

  constructor(view: ReaderView, memory: MemoryShare) {
    this.#view = view;
    this.#memory = new Budget(memory.sizes.temporaryBytes, { processMemory: new MeasuredMemory(view.parts, memory) });
  }

  /** Answers a request of the kind `extend`. It fails as a whole if its first write runs out of time or memory, or any aborts SQLite. */
  extend(request: StatementRequest, overlay: Overlay, limit: RunLimit): ThreadResult {
    const { sqlite, versions, parts } = this.#view;
    const { files, dir, foreignKeys, bounds } = parts;
    const before = new OverlayPages(versions, parts, () => overlay);
    before.target(overlay.at);
    before.pin();
    const pending = new PendingPages(files, `${dir}/${overlayName(0)}`, before.pageSize, this.#memory.bytesMax, {
      reservation: new Reservation(this.#memory),
      transactionPagesMax: changedBytesMax / before.pageSize,
    });
    const pages = new ChangedPages(before, pending);
    try {
      const options = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, cacheBytes, isShared: true };
      const connection = sqlite.openSession(pages, options);
      const run = this.#run(connection, request, limit);
      connection.close();
      if (pages.hasMetFullDisk) return replyOf(noRoom);
      if ("type" in run) return run;
      const store = (): ExtendResult => this.#store(pages, overlay, run);
      return replyOf(unlessDiskFull(store, () => noRoom));
    } catch (error) {
      if (error instanceof NoMemoryError) return unavailable(error.message);
      throw error;
    } finally {
      pending.close();
      before.release();
    }
  }

  #run(connection: SqlConnection, { body, options }: StatementRequest, limit: RunLimit): OutboxRun | ThreadResult {
    const { clock, bounds } = this.#view.parts;
    const { format } = present(options.once.outbox, "an overlay gets the writes of an outbox");
    const parsed = parseBatch(format, body, bounds, 1);
    if (!parsed.ok) return failedReply(plainFailure(parsed.error));
    connection.setForeignKeys(foreignKeysFor(parsed.value, options));
    const runner = new StatementRunner(connection, clock, bounds.resultBytesMax);
    const batch = { ...parsed.value, partMsMax: writeMsMax };
    const ran = runner.runWrite(kinds.execute.batch, batch, options, "alone", limit);
    if (!("result" in ran) || limit.stopReason() !== null) return { type: "stopped" };
    if (ran.result.type !== "json" || ran.result.failure !== null) return ran.result;
    const run: OutboxRun = JSON.parse(new TextDecoder().decode(ran.result.body));
    // An aborted connection can't roll back the pages that it has spilled.
    const isUsable = run.count > 0 && !connection.isAborted;
    return isUsable ? run : failedReply(plainFailure(run.obstacle?.message ?? "interrupted"));
  }

  /** Throws FileError. */
  #store(pages: ChangedPages, overlay: Overlay, { count, rejections }: OutboxRun): ExtendResult {
    const { files, dir } = this.#view.parts;
    const spare = present(overlay.spare, "an overlay that is extended has spare slots");
    pages.fillGaps();
    const { pageSize, pageCount, pending } = pages;
    const pgnos = [...pending.pgnos()];
    const addedBytes = (pgnos.length - spare.free.length) * pageSize;
    if (pages.hasMetFullDisk || (addedBytes > 0 && files.space(dir).freeBytes < freeBytesMin + addedBytes))
      return noRoom;
    const path = `${dir}/${overlayName(overlay.file)}`;
    using file = files.open(path, files.exists(path) ? "write" : "create");
    const buffer = new Uint8Array(pageSize);
    for (const [nth, pgno] of pgnos.entries())
      file.writeAt(pending.view(pgno, buffer), spareSlot(spare, nth) * pageSize);
    return { type: "extended", count, rejections, pgnos, pageCount };
  }
}

const noRoom: ExtendResult = { type: "no-room" };

const replyOf = (result: ExtendResult): ThreadResult => ({
  type: "json",
  body: new TextEncoder().encode(JSON.stringify(result)),
  failure: null,
});
