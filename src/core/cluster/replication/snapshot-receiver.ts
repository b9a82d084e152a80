import {
  assert,
  done,
  failed,
  isBytes,
  type LogIndex,
  type NodeId,
  type Outcome,
  present,
  type Term,
} from "../../base/mod.ts";
import { beginsAsGzip } from "../../base/streams/mod.ts";
import type { NodeEvent } from "../../consensus/node/mod.ts";
import type { AppendEntries, EntryId, InstallSnapshot, Message, Snapshot } from "../../consensus/raft/mod.ts";
import type { CallResult, EntryPayload, PeerNetwork } from "../../peers/transport/mod.ts";
import type { Clock, Compression, Timers } from "../../ports/mod.ts";
import type { CheckedImage, ImageEntry, SnapshotShape } from "../../storage/files/mod.ts";
import type { SavedReceipts } from "../../storage/log/mod.ts";
import type { FromBackground, ToBackground } from "../../storage/work/mod.ts";
import { ImageDownload } from "./image-download.ts";

/** Encoded entries, and the downloaded files of the image entries among them. */
interface StoredBodies {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly images: readonly CheckedImage[];
  /** The index of the image entry, if there is one. */
  readonly imageIndex?: LogIndex;
}

interface SnapshotReceiverPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly compression: Compression;
  readonly network: Pick<PeerNetwork, "call">;
  addressOf(id: NodeId): string | null;
}

interface SnapshotReceiverEvents {
  /** Returns whether the message passes Raft's consistency check against the node's log. */
  continuesLog(message: AppendEntries): boolean;
  toBackground(message: ToBackground, transfer?: readonly ArrayBuffer[]): void;
  dispatch(event: NodeEvent): void;
  log(text: string): void;
}

/** For a call that fetches one chunk of pages. */
const chunkOptions = { timeoutMs: 10_000, isTransfer: true };

/** Larger than any chunk of pages with its hashes. */
const chunkBytesMax = 4 * 1024 * 1024;

interface AwaitedImage {
  readonly entry: ImageEntry;
  /** The term of the leader that serves the file. */
  readonly term: Term;
  image: CheckedImage | null;
  /** False once the download is over, and while its requests fail. */
  isArriving: boolean;
}

/** `receipts` is null if the sender hasn't provided them. A hub doesn't. */
export type FetchedSnapshot = {
  readonly shape: SnapshotShape;
  readonly image: CheckedImage;
  readonly receipts: SavedReceipts | null;
};

/** Downloads databases from peers: Raft snapshots, and the files of image entries, which replace the whole database. */
export class SnapshotReceiver {
  readonly #ports: SnapshotReceiverPorts;
  readonly #events: SnapshotReceiverEvents;
  readonly #download: ImageDownload;
  /** The snapshot that was fetched and not installed yet. */
  #fetched: FetchedSnapshot | null = null;
  /** The file of an image entry that is not stored yet. Its `image` is null during the download. */
  #entryImage: AwaitedImage | null = null;
  /** The newest leader's last offer of a snapshot. */
  #offer: InstallSnapshot | null = null;
  #fetchCount = 0;

  constructor(ports: SnapshotReceiverPorts, events: SnapshotReceiverEvents) {
    this.#ports = ports;
    this.#events = events;
    this.#download = new ImageDownload(ports, (message, transfer) => events.toBackground(message, transfer));
  }

  get downloadPercent(): number | null {
    return this.#download.percent;
  }

  receive(message: Extract<FromBackground, { type: `fetch-${string}` }>): void {
    this.#download.receive(message);
  }

  /** Returns the entry bodies of a message. Undefined means that an image must be downloaded first, so the message must be dropped. */
  bodiesFor(message: Message, batch: EntryPayload | null): StoredBodies | null | undefined {
    if (this.#followsArrivingImage(message)) {
      this.#events.dispatch({ type: "peer-sending", id: message.from });
      return undefined;
    }
    if (message.type === "install-snapshot" && message.term >= (this.#offer?.term ?? 0)) this.#offer = message;
    if (batch === null || message.type !== "append-entries") return null;
    const [entry] = batch.images;
    if (entry === undefined) return { bytes: batch.bytes, images: [] };
    const awaited = this.#entryImage;
    if (awaited !== null && isSame(awaited.entry, entry)) {
      if (awaited.image !== null) return { bytes: batch.bytes, images: [awaited.image], imageIndex: entry.index };
      // If the old leader no longer serves the file, resume from the new one, which may need this node to commit anything.
      if (awaited.isArriving || message.term <= awaited.term) return undefined;
    }
    // An earlier image must be stored first, or the two downloads would keep restarting each other.
    if (this.#events.continuesLog(message)) this.#fetchImage(message, entry);
    return undefined;
  }

  /** Returns the contents of entries that are about to be stored. Their image file now belongs to the log. */
  takeBodies(bodies: unknown): StoredBodies {
    assert(isBodies(bodies), "entries come with their bytes");
    if (bodies.images.length > 0) this.#entryImage = null;
    return bodies;
  }

  /** Downloads the snapshot that the leader `from` offers, and then dispatches `snapshot-fetched` or `snapshot-missed`. */
  fetchSnapshot(from: NodeId, snapshot: Snapshot): void {
    const attempt = ++this.#fetchCount;
    void this.download(from, snapshot, null, (fetched) => {
      if (fetched.ok) {
        this.#drop();
        this.#fetched = fetched.value;
        this.#events.log(`snapshot at index ${snapshot.index} fetched`);
      } else this.#events.log(`snapshot of ${from} at index ${snapshot.index} missed: ${fetched.error}`);
      // Raft would blame the failure on a later download of the same snapshot, and replace that one in turn.
      if (!fetched.ok && attempt < this.#fetchCount) return;
      this.#events.dispatch({ type: fetched.ok ? "snapshot-fetched" : "snapshot-missed", snapshot });
    });
  }

  /** Downloads a snapshot without telling Raft. Once `signal` is aborted, it no longer displaces another download. */
  async download(
    from: NodeId,
    { index, term }: EntryId,
    signal: AbortSignal | null,
    ended: (fetched: Outcome<FetchedSnapshot>) => void,
  ): Promise<void> {
    const missed = (reason: string): void => ended(failed(reason));
    const address = this.#ports.addressOf(from);
    if (address === null) return missed("its address is not known");
    const { network } = this.#ports;
    const [answer, sent] = await Promise.all([
      network.call(address, "snapshot-describe", { index, term }, chunkOptions),
      network.call(address, "snapshot-receipts", { index, term }, chunkOptions),
    ]);
    if (answer.type !== "answered") {
      missed(answer.type === "failed" ? "it is not there any more" : answer.reason);
      return;
    }
    if (signal?.aborted === true) return missed("it is not needed any more");
    const shape = answer.value;
    const replies = sent.type === "answered" && isBytes(sent.body) ? sent.body : null;
    const receipts = sent.type === "answered" && replies !== null ? { index, ...sent.value, replies } : null;
    this.#events.log(
      `fetching snapshot of ${from} at index ${index}: ${shape.pageCount} pages of ${shape.pageSize} bytes`,
    );
    this.#dropEntryImage();
    // Copies that Raft has not asked for have a signal, and stay with their source.
    const source = (): string => (signal === null ? (this.#offeredAt({ index, term }) ?? address) : address);
    this.#download.begin({
      shape,
      // The indexes of another history say nothing about this node's checkpoints.
      patchUntil: signal === null ? index : Number.POSITIVE_INFINITY,
      request: async (ask) => this.#chunkOf(await network.call(source(), "snapshot-ask", { index, ask }, chunkOptions)),
      fetched: (image) => ended(done({ shape, image, receipts })),
      failed: missed,
      progressed: (percent) => this.#events.log(`fetching snapshot of ${from} at index ${index}: ${percent}%`),
    });
  }

  /** Returns the fetched snapshot, which is about to be installed. */
  takeSnapshot({ index }: Snapshot): FetchedSnapshot {
    const fetched = present(this.#fetched, "a snapshot was fetched");
    assert(fetched.shape.index === index, "the snapshot that was fetched is the one that is awaited");
    this.#fetched = null;
    return fetched;
  }

  discard({ index }: Snapshot): void {
    if (this.#fetched?.shape.index === index) this.#drop();
  }

  /**
   * Returns the address of the newest leader if it offers this snapshot, because the one that began to send it may be dead. All nodes have the
   * same pages at an entry, and the complete file must match the checksum.
   */
  #offeredAt({ index, term }: EntryId): string | null {
    const offer = this.#offer;
    return offer?.snapshot.index === index && offer.snapshot.term === term ? this.#ports.addressOf(offer.from) : null;
  }

  /** Raft would reject such a message, and the leader would send the entries after the image again and again during the download. */
  #followsArrivingImage(message: Message): boolean {
    const awaited = this.#entryImage;
    if (awaited === null || !awaited.isArriving || message.type !== "append-entries") return false;
    return message.term === awaited.term && message.prevLogIndex >= awaited.entry.index;
  }

  #fetchImage({ from, term }: AppendEntries, entry: ImageEntry): void {
    const address = this.#ports.addressOf(from);
    if (address === null) return;
    this.#dropEntryImage();
    const awaited: AwaitedImage = { entry, term, image: null, isArriving: true };
    this.#entryImage = awaited;
    const { file, checksum } = entry;
    const { network } = this.#ports;
    this.#download.begin({
      shape: entry,
      request: async (ask) => {
        const answer = await network.call(address, "image-ask", { file, checksum, ask }, chunkOptions);
        awaited.isArriving = answer.type === "answered";
        return this.#chunkOf(answer);
      },
      fetched: (image) => {
        awaited.isArriving = false;
        if (this.#entryImage === awaited) awaited.image = image;
        else this.#events.toBackground({ type: "image-drop", file: image.file });
      },
      progressed: (percent) => this.#events.log(`fetching the database of entry ${entry.index}: ${percent}%`),
      failed: (reason) => {
        this.#events.log(`the database of entry ${entry.index} was not fetched: ${reason}`);
        if (this.#entryImage === awaited) this.#entryImage = null;
      },
    });
  }

  async #chunkOf(answer: CallResult<"snapshot-ask" | "image-ask">): Promise<Uint8Array<ArrayBuffer> | null> {
    if (answer.type !== "answered" || !isBytes(answer.body)) return null;
    return beginsAsGzip(answer.body) ? this.#ports.compression.decompress(answer.body, chunkBytesMax) : answer.body;
  }

  /** A checkpoint on the leader may replace an image entry by a snapshot with nearly the same pages, so the next download starts from them. */
  #dropEntryImage(): void {
    const image = this.#entryImage?.image ?? null;
    this.#entryImage = null;
    if (image !== null) this.#events.toBackground({ type: "image-reuse", file: image.file });
  }

  /** Removes the fetched snapshot. */
  #drop(): void {
    if (this.#fetched !== null) this.#events.toBackground({ type: "image-drop", file: this.#fetched.image.file });
    this.#fetched = null;
  }
}

const isSame = (left: ImageEntry, right: ImageEntry): boolean =>
  left.index === right.index && left.checksum === right.checksum && left.pageCount === right.pageCount;

const isBodies = (value: unknown): value is StoredBodies =>
  typeof value === "object" && value !== null && "bytes" in value && "images" in value;
