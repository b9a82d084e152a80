/** Reads overlays (see `storage/work/overlay.ts`). */
import { assert, type LogIndex, present } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import { type PageVersions, SnapshotPages } from "../files/mod.ts";
import { type DirPorts, type Overlay, overlayName } from "../work/mod.ts";
import { type ReaderView, SnapshotConnections } from "./snapshot-connections.ts";

/** The page store of a connection that reads an overlay. */
export class OverlayPages extends SnapshotPages {
  readonly #disk: DirPorts;
  readonly #wanted: () => Overlay;
  #overlay: Overlay;
  /** Open only while the snapshot is pinned, because the file may be deleted afterwards. */
  #file: FileHandle | null = null;

  /** Each `target` selects the overlay that `wanted` returns then. */
  constructor(versions: PageVersions, disk: DirPorts, wanted: () => Overlay) {
    super(versions);
    this.#disk = disk;
    this.#wanted = wanted;
    this.#overlay = wanted();
  }

  override target(at: LogIndex): void {
    this.#overlay = this.#wanted();
    assert(at === this.#overlay.at, "an overlay is read on its own snapshot");
    super.target(at);
  }

  override get pageCount(): number {
    return this.#overlay.pageCount;
  }

  override get stamp(): number {
    return this.#overlay.stamp;
  }

  override get view(): number {
    return this.#overlay.stamp;
  }

  override changedSince(): null {
    return null;
  }

  override release(): void {
    this.#file?.close();
    this.#file = null;
    super.release();
  }

  override readPage(pgno: number, into: Uint8Array): void {
    const slot = slotOf(this.#overlay, pgno);
    if (slot === undefined) super.readPage(pgno, into);
    else this.#readSlot(slot, into);
  }

  #readSlot(slot: number, into: Uint8Array): void {
    const { files, dir } = this.#disk;
    this.#file ??= files.open(`${dir}/${overlayName(this.#overlay.file)}`, "read");
    assert(this.#file.readAt(into, slot * into.length) === into.length, "the scratch file holds what was put there");
  }

  override viewPage(pgno: number): Uint8Array | null {
    return slotOf(this.#overlay, pgno) === undefined ? super.viewPage(pgno) : null;
  }

  override readPages(pgno: number, into: Uint8Array): void {
    const { pageSize } = this;
    for (let at = 0; at < into.length; at += pageSize)
      this.readPage(pgno + at / pageSize, into.subarray(at, at + pageSize));
  }
}

function slotOf({ pgnos, slots }: Overlay, pgno: number): number | undefined {
  let low = 0;
  let high = pgnos.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((pgnos[middle] ?? 0) < pgno) low = middle + 1;
    else high = middle;
  }
  return pgnos[low] === pgno ? slots[low] : undefined;
}

/** A thread's connections to overlays. */
export class OverlayConnections {
  readonly #connections: SnapshotConnections<OverlayPages>;
  #overlay: Overlay | null = null;

  constructor(view: ReaderView, connectionsMax: number) {
    const wanted = (): Overlay => present(this.#overlay, "an overlay is chosen before it is read");
    const openPages = (versions: PageVersions): OverlayPages => new OverlayPages(versions, view.parts, wanted);
    this.#connections = new SnapshotConnections(view, openPages, connectionsMax);
  }

  /** Returns the pool, whose `take` gives connections to this overlay until the next call. */
  to(overlay: Overlay): SnapshotConnections<OverlayPages> {
    // Two histories can have different schemas with the same version.
    if (overlay.file !== this.#overlay?.file) this.#connections.renew();
    this.#overlay = overlay;
    return this.#connections;
  }
}
