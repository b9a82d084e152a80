import type { LogIndex } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { DirectResult, DirectStatement } from "../../sql/executor/mod.ts";
import { countRerun, type InlineBudget, inlineSession, type SessionCommand } from "../work/mod.ts";
import { type ReaderSession, type SessionEvents, snapshotTooOld } from "./reader-thread.ts";
import type { InlineReadWorker, ShortReads } from "./short-reads.ts";

interface InlineSessionParts {
  readonly clock: Clock;
  readonly id: number;
  /** Its snapshot, which is pinned until `left` is called. */
  readonly at: LogIndex;
  readonly reads: ShortReads;
  readonly worker: InlineReadWorker["sessions"];
  /** True for a session of the embedding application, which stays on this thread however many short statements it runs. */
  readonly isEmbedded: boolean;
  /** Is charged for a request that had to be abandoned. */
  readonly budget: InlineBudget;
  /** The cells of the cancel tokens. */
  readonly cells: Int32Array;
  readonly events: SessionEvents;
  newest(): LogIndex;
  /** Opens a session on the same snapshot in a reader thread. */
  openInThread(): ReaderSession | null;
  left(): void;
}

/**
 * A session that begins on the main thread, where a short statement takes less time than waking another thread. At the first request
 * that is not short, it moves to a reader thread, which replays the earlier statements and then runs that request.
 *
 * It therefore keeps a record whatever its mode. A remote client's session begins here only in the default database, and also moves when
 * its record reaches 128 KiB. The embedding application's sessions begin here in named databases too, and spill a long record to a file
 * instead (`storage/reader/record-file.ts`). The writer never replays a spilled record.
 */
export class InlineSession implements ReaderSession {
  readonly sinceMs: number;
  readonly #parts: InlineSessionParts;
  readonly #removeSpill: (() => void) | null;
  #moved: ReaderSession | null = null;
  #state: "open" | "committing" | "left" = "open";

  constructor(parts: InlineSessionParts) {
    this.#parts = parts;
    this.#removeSpill = parts.isEmbedded ? parts.worker.allowSpill(parts.id) : null;
    this.sinceMs = parts.clock.monotonicMs();
  }

  command(command: SessionCommand, isNewest: boolean): void {
    const { reads, worker, id, at } = this.#parts;
    if (command.type === "end") this.#removeSpill?.();
    if (this.#state === "left") this.#moved?.command(command, isNewest);
    else if (command.type === "end") {
      reads.scheduler.attempt(() => worker.receive(id, at, command));
      this.#leave();
    } else if (command.type === "run") reads.scheduler.schedule(() => this.#state === "left" || this.#run(command));
    else this.#run(command);
  }

  runDirect(statement: DirectStatement): DirectResult | null {
    const { reads, worker, id } = this.#parts;
    return this.#state === "open" ? reads.scheduler.attempt(() => worker.runDirect(id, statement)) : null;
  }

  breakOlderThan(index: LogIndex): void {
    if (this.#parts.at < index && this.#state === "open") this.#parts.events.broken(snapshotTooOld);
  }

  #run(command: SessionCommand): void {
    const { reads, clock, worker, id, events, budget } = this.#parts;
    const at = this.#snapshotFor(command);
    const startedMs = clock.monotonicMs();
    const mayRun =
      command.type !== "run" || (command.request.body.length <= inlineSession.bodyBytesMax && reads.isCurrent(worker));
    const step = mayRun ? reads.scheduler.attempt(() => worker.receive(id, at, command)) : null;
    if (command.type !== "run") events.stepped(step ?? { type: "stopped" });
    else if (step === null || step.type === "stopped" || (step.type === "done" && step.reply.failure !== null)) {
      const moved = reads.scheduler.attempt(() => worker.takeOut(id));
      budget.add(startedMs, clock.monotonicMs());
      countRerun(this.#parts.cells, "inline_session");
      this.#moved = moved && this.#parts.openInThread();
      // Pinning a snapshot delivers the overdue ticks of a node that was paused, which can end the transaction.
      if (this.#state === "left") return void this.#moved?.command({ type: "end" }, false);
      this.#leave();
      if (moved === null || this.#moved === null) events.broken("no reader thread can continue the transaction");
      else this.#moved.command({ ...command, request: { ...command.request, moved } }, false);
    } else {
      if (step.type === "commit") this.#state = "committing";
      events.stepped(step);
    }
  }

  /** After a refused commit, the newest snapshot tells a conflict, which clients retry, from a database that was dropped or replaced. */
  #snapshotFor(command: SessionCommand): LogIndex {
    const { reads, worker, at, isEmbedded } = this.#parts;
    const isRefused = isEmbedded && command.type === "resume" && command.error !== null;
    return isRefused && reads.sessions() === worker ? this.#parts.newest() : at;
  }

  #leave(): void {
    this.#state = "left";
    this.#parts.left();
  }
}
