/**
 * Gives a node that never votes a database of another history, which Raft can't do because it never takes back a committed entry.
 *
 * The node keeps serving its copy while it downloads the pages that differ. It then saves the old database, which may have writes that
 * no other node has, stages the new one (`stageReplacement`), and has itself restarted.
 */
import { type LogIndex, messageOf, type NodeId, type Outcome } from "../../base/mod.ts";
import { SerialQueue } from "../../base/streams/mod.ts";
import type { EntryId } from "../../consensus/raft/mod.ts";
import { delay, isDiskFull, type Logger, type RuntimePorts } from "../../ports/mod.ts";
import type { FetchedSnapshot } from "../replication/mod.ts";
import type { CopyHost } from "./copy-host.ts";
import { recordLostEntries } from "./lost-entries.ts";
import { saveDatabase } from "./saved-copies.ts";

interface ReplacementOptions {
  readonly ports: Pick<RuntimePorts, "files" | "timers">;
  readonly config: { readonly dataDir: string };
  readonly log: Logger;
  download(from: NodeId, at: EntryId, signal: AbortSignal): Promise<Outcome<FetchedSnapshot>>;
  restart(cause: "replacement"): void;
}

const checkpointPollMs = 20;
/** A long read can hold the checkpoint back, which only makes the download larger. */
const checkpointMsMax = 5_000;
export const notOpen = "this node is not open";

const noRoomProblem = (databaseBytes: number, dir: string): string =>
  "the disk has no room to save this node's database, which may have writes that its leader has lost, so it is not replaced: " +
  `free space for ${Math.ceil(databaseBytes / 1e6)} MB, or stop the node, save its copy elsewhere with quolite check -salvage FILE ${dir}, and delete that directory`;

interface SaveFailure {
  readonly type: "no-room" | "failed";
  readonly reason: string;
}

const noRoom: SaveFailure = { type: "no-room", reason: "the disk has no room for it" };

export class Replacement {
  /** Why the last attempt could not save the old database, or null. */
  problem: string | null = null;
  readonly #host: CopyHost;
  readonly #options: ReplacementOptions;
  readonly #saves = new SerialQueue();
  #staged: (error: string | null) => void = () => undefined;

  constructor(host: CopyHost, options: ReplacementOptions) {
    this.#host = host;
    this.#options = options;
  }

  async download(from: NodeId, at: EntryId, signal: AbortSignal): Promise<Outcome<FetchedSnapshot>> {
    await this.#checkpoint();
    return this.#options.download(from, at, signal);
  }

  /** Deletes a download that is no longer wanted. */
  drop({ image }: FetchedSnapshot): void {
    this.#host.toBackground({ type: "image-drop", file: image.file });
  }

  /** Receives the background thread's reply to `stage-replacement`. */
  staged(error: string | null): void {
    this.#staged(error);
  }

  /** A download reuses only the pages of the database file, not those in the log. */
  async #checkpoint(): Promise<void> {
    const host = this.#host;
    const { commitIndex } = host.node;
    host.dispatch({ type: "checkpoint-forced" });
    for (let waitedMs = 0; waitedMs < checkpointMsMax; waitedMs += checkpointPollMs) {
      if (!host.isOpen || host.node.checkpointIndex >= commitIndex) return;
      await delay(this.#options.ports.timers, checkpointPollMs);
    }
  }

  /** Resolves with the reason for a failure, or with null once the restart has begun. */
  async switchTo({ shape, image: { file } }: FetchedSnapshot): Promise<string | null> {
    const host = this.#host;
    const own = host.store.history.shape;
    this.problem = own.pageCount === 0 || own.checksum === shape.checksum ? null : await this.#keepOldCopy();
    if (!host.isOpen) return notOpen;
    let error = this.problem ?? this.#recordLoss();
    error ??= await new Promise<string | null>((resolve) => {
      this.#staged = resolve;
      host.toBackground({ type: "stage-replacement", snapshot: shape, file });
    });
    if (error === null) this.#options.restart("replacement");
    else host.toBackground({ type: "image-reuse", file });
    return error;
  }

  /** Returns the reason for a failure. */
  #recordLoss(): string | null {
    const { commitIndex } = this.#host.node;
    try {
      if (commitIndex > 0) recordLostEntries(this.#options.ports.files, this.#options.config.dataDir, commitIndex);
      return null;
    } catch (error) {
      return `failed to record the entries that this node gives up: ${messageOf(error)}`;
    }
  }

  /** Resolves with the reason for a failure. */
  async #keepOldCopy(): Promise<string | null> {
    const failure = await this.save();
    if (failure === null) return null;
    if (failure.type === "no-room") return noRoomProblem(this.#host.databaseBytes, this.#options.config.dataDir);
    return `failed to save this node's database: ${failure.reason}`;
  }

  /** Saves the database as it is, or as it was at a pinned index. One save runs at a time, because they share their draft. */
  save(at?: LogIndex): Promise<SaveFailure | null> {
    return this.#saves.run(() => this.#save(at));
  }

  async #save(at: LogIndex | undefined): Promise<SaveFailure | null> {
    const { ports, config, log } = this.#options;
    const { snapshots, space, databaseBytes } = this.#host;
    if (space.roomBytes < databaseBytes) return noRoom;
    try {
      const path = await saveDatabase(snapshots, ports.files, config.dataDir, "replacement", at);
      log.log(
        "store",
        `the database that this node replaces is saved as ${path}: check it for missing writes, then delete it`,
      );
      return null;
    } catch (error) {
      return isDiskFull(error) ? noRoom : { type: "failed", reason: messageOf(error) };
    }
  }
}
