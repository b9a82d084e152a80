import type { LogIndex } from "../../base/mod.ts";
import type { ReplicationHost } from "./replication.ts";
import type { RowFeed } from "./row-feed.ts";

/** Has this node's threads erase the traces of dropped databases from the data folder. */
export class FileEraser {
  readonly #host: Pick<ReplicationHost, "node" | "dispatch" | "toEngine">;
  readonly #rows: Pick<RowFeed, "erase">;
  /** Takes the answer of the thread that was asked last. */
  answered: (isDone: boolean) => void = () => undefined;

  constructor(host: Pick<ReplicationHost, "node" | "dispatch" | "toEngine">, rows: Pick<RowFeed, "erase">) {
    this.#host = host;
    this.#rows = rows;
  }

  /** Erases the log up to a committed entry. Returns false if it has to be called again later, after a checkpoint. */
  async eraseLog(through: LogIndex): Promise<boolean> {
    const host = this.#host;
    if (host.node.checkpointIndex >= through) return this.#ask(() => host.toEngine({ type: "erase-log", through }));
    host.dispatch({ type: "checkpoint-forced" });
    return false;
  }

  /** Erases a part of the row changes. Returns false if there are more. */
  eraseRows(): Promise<boolean> {
    return this.#ask(() => this.#rows.erase());
  }

  #ask(send: () => void): Promise<boolean> {
    return new Promise((resolve) => {
      this.answered = resolve;
      send();
    });
  }
}
