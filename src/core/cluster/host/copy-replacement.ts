/**
 * Gives a node that never votes a database of another history, which Raft can't do because it never takes back a committed entry.
 *
 * The node keeps serving its copy while it downloads the pages that differ. It then saves the old database, which may have writes that
 * no other node has, stages the new one (`stageReplacement`), and has itself restarted.
 */
import { dataPaths, messageOf, type NodeId, type Outcome } from "../../base/mod.ts";
import type { ClusterNode, NodeEvent } from "../../consensus/node/mod.ts";
import type { EntryId } from "../../consensus/raft/mod.ts";
import { delay, isDiskFull, type Logger, type RuntimePorts } from "../../ports/mod.ts";
import type { ToBackground } from "../../storage/work/mod.ts";
import { saveDatabase } from "../copy/mod.ts";
import type { FetchedSnapshot, SnapshotServer } from "../replication/mod.ts";
import type { OpenStore } from "./open-store.ts";

interface ReplacedNode {
  readonly isOpen: boolean;
  readonly node: ClusterNode;
  readonly store: OpenStore;
  readonly snapshots: SnapshotServer;
  readonly databaseBytes: number;
  readonly roomBytes: number;
  dispatch(event: NodeEvent): void;
  toBackground(message: ToBackground): void;
}

interface ReplacementOptions {
  readonly ports: Pick<RuntimePorts, "files" | "timers">;
  readonly config: { readonly dataDir: string };
  readonly log: Logger;
  /** Called once the next start is certain to have the new database. */
  replaced(): void;
}

type Download = (from: NodeId, at: EntryId, signal: AbortSignal) => Promise<Outcome<FetchedSnapshot>>;

const checkpointPollMs = 20;
/** A long read can hold the checkpoint back, which only makes the download larger. */
const checkpointMsMax = 5_000;
const notOpen = "this node is not open";

export class CopyReplacement {
  readonly #host: ReplacedNode;
  readonly #options: ReplacementOptions;
  readonly #download: Download;
  #state:
    | { readonly type: "idle" }
    | { readonly type: "downloading"; readonly attempt: AbortController }
    | { readonly type: "switching"; readonly end: Promise<string | null> } = { type: "idle" };
  /** Receives the background thread's reply to `stage-replacement`. */
  staged: (error: string | null) => void = () => undefined;

  constructor(host: ReplacedNode, options: ReplacementOptions, download: Download) {
    this.#host = host;
    this.#options = options;
    this.#download = download;
  }

  get isRunning(): boolean {
    return this.#state.type !== "idle";
  }

  /** Resolves with the reason for a failure, or with null once the restart has begun. Supersedes a call that is still downloading. */
  async run(from: NodeId, at: EntryId): Promise<string | null> {
    if (this.#state.type === "switching") return this.#state.end;
    if (!this.#host.isOpen) return notOpen;
    if (this.#state.type === "downloading") this.#state.attempt.abort();
    const attempt = new AbortController();
    this.#state = { type: "downloading", attempt };
    await this.#checkpoint();
    const fetched = await this.#download(from, at, attempt.signal);
    if (attempt.signal.aborted) {
      if (fetched.ok) this.#host.toBackground({ type: "image-drop", file: fetched.value.image.file });
      return "a newer database has replaced it";
    }
    const end = fetched.ok ? this.#switchTo(fetched.value) : null;
    if (end !== null) this.#state = { type: "switching", end };
    const error = fetched.ok ? await end : fetched.error;
    if (error !== null) this.#state = { type: "idle" };
    return error;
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

  async #switchTo({ shape, image: { file } }: FetchedSnapshot): Promise<string | null> {
    const host = this.#host;
    const own = host.store.history.shape;
    let error = own.pageCount === 0 || own.checksum === shape.checksum ? null : await this.#keepOldCopy();
    if (!host.isOpen) return notOpen;
    error ??= await new Promise<string | null>((resolve) => {
      this.staged = resolve;
      host.toBackground({ type: "stage-replacement", snapshot: shape, file });
    });
    if (error === null) this.#options.replaced();
    else host.toBackground({ type: "image-reuse", file });
    return error;
  }

  /** Resolves with the reason for a failure. A lack of space is none, because the node could then never catch up. */
  async #keepOldCopy(): Promise<string | null> {
    const { ports, config, log } = this.#options;
    const { snapshots, roomBytes, databaseBytes } = this.#host;
    let notice = "the disk has no room to keep the database that this node replaces";
    try {
      if (roomBytes >= databaseBytes) {
        const path = await saveDatabase(snapshots, ports.files, config.dataDir, dataPaths.replacedName);
        notice = `the database that this node replaces is saved as ${path}: check it for missing writes, then delete it`;
      }
    } catch (error) {
      if (!isDiskFull(error)) return `failed to save this node's database: ${messageOf(error)}`;
    }
    log.log("store", notice);
    return null;
  }
}
