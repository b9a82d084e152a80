import { dataPaths, freeBytes } from "../../base/mod.ts";
import { unlessDiskFull } from "../../ports/mod.ts";
import { fetchFile, type ImageShape, removeBase, SnapshotFetch } from "../files/mod.ts";
import {
  type FromBackground,
  type ImageNames,
  removeDamagedData,
  type ThreadPorts,
  type ToBackground,
} from "../work/mod.ts";

/** Receives databases from other nodes on the background thread, one at a time. Throws FileError. */
export class BackgroundFetches {
  readonly #ports: ThreadPorts<FromBackground>;
  readonly #imageNames: ImageNames;
  #current: { readonly id: number; readonly fetch: SnapshotFetch } | null = null;

  constructor(ports: ThreadPorts<FromBackground>, imageNames: ImageNames) {
    this.#ports = ports;
    this.#imageNames = imageNames;
  }

  /** `older` is the current database file, whose pages are reused where they are equal. */
  begin(id: number, shape: ImageShape, older: string): void {
    const { files, dir, hasher } = this.#ports;
    this.drop(true);
    this.#withDiskSpace(id, () => {
      this.#reuseDamaged();
      this.#current = { id, fetch: new SnapshotFetch(files, dir, hasher, shape, older) };
      this.#requestMore(id, this.#current.fetch, 0);
    });
  }

  /** Turns a fetched image back into the partial file with which the next fetch starts. */
  reuse(file: string): void {
    const { files, dir } = this.#ports;
    this.drop(true);
    if (files.exists(`${dir}/${file}`)) files.rename(`${dir}/${file}`, `${dir}/${fetchFile}`);
    removeBase(files, dir, file);
  }

  take({ id, ask, bytes }: Extract<ToBackground, { type: "fetch-chunk" }>): void {
    if (this.#current?.id !== id) return;
    const { fetch } = this.#current;
    this.#withDiskSpace(id, () => {
      const fromMs = this.#ports.clock.monotonicMs();
      const taken = fetch.take(bytes);
      freeBytes(bytes);
      if (taken.ok) this.#requestMore(id, fetch, this.#ports.clock.monotonicMs() - fromMs);
      else this.#ports.post({ type: "fetch-damaged", id, ask });
    });
  }

  drop(isNeeded: boolean): void {
    this.#current?.fetch.close();
    this.#current = null;
    if (!isNeeded) this.#ports.files.remove(`${this.#ports.dir}/${fetchFile}`);
  }

  /** Deletes the partial file that an interrupted transfer has left for resuming. */
  dropInterrupted(): void {
    if (this.#current === null) this.drop(false);
  }

  /** Makes a database that was set aside the partial file, so that the fetch repairs it in place and needs no room for a second one. */
  #reuseDamaged(): void {
    const { files, dir } = this.#ports;
    if (!files.exists(dataPaths.setAsideMark(dir))) return;
    const aside = dataPaths.damagedDir(dir);
    // An image is newer than `db.sqlite`, and sorts after it.
    const newest = files.list(aside).findLast((name) => name.endsWith(".sqlite"));
    if (newest !== undefined) files.rename(`${aside}/${newest}`, `${dir}/${fetchFile}`);
    removeDamagedData(files, dir);
  }

  #requestMore(id: number, fetch: SnapshotFetch, busyMs: number): void {
    for (const ask of fetch.asks()) this.#ports.post({ type: "fetch-ask", id, ask, busyMs });
    if (!fetch.isWhole) return;
    this.#current = null;
    const image = fetch.finish(this.#imageNames);
    if (image.ok) this.#ports.post({ type: "fetch-done", id, image: image.value });
    else this.#ports.post({ type: "fetch-failed", id, reason: image.error });
  }

  /** Runs `act`. A full disk fails only the transfer, not the node. */
  #withDiskSpace(id: number, act: () => void): void {
    unlessDiskFull(act, (reason) => {
      this.drop(false);
      this.#ports.post({ type: "fetch-failed", id, reason, isDiskFull: true });
    });
  }
}
