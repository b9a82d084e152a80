import { dataPaths, freeBytes, type LogIndex } from "../../base/mod.ts";
import { unlessDiskFull } from "../../ports/mod.ts";
import { lastCheckpoint, removeBase } from "../files/mod.ts";
import {
  type FromBackground,
  type ImageNames,
  removeDamagedData,
  type ThreadPorts,
  type ToBackground,
} from "../work/mod.ts";
import { planFetch, type Shortage, seemsTooLarge } from "./fetch-plan.ts";
import { FetchRoom } from "./fetch-room.ts";
import { ImageDraft, imageBytes } from "./image-draft.ts";
import { PatchDraft, patchableBase } from "./patch-draft.ts";
import { SnapshotFetch } from "./snapshot-fetch.ts";

const { fetchFile, patchDraftFile } = dataPaths;

type Begin = Extract<ToBackground, { type: "fetch-begin" }>;

/** Receives databases from other nodes on the background thread, one at a time. Throws FileError. */
export class BackgroundFetches {
  readonly #ports: ThreadPorts<FromBackground>;
  readonly #imageNames: ImageNames;
  readonly #room: FetchRoom;
  #current: { readonly job: Begin; readonly fetch: SnapshotFetch } | null = null;
  #shortage: Shortage | null = null;
  /** The finished patches that were neither dropped nor passed by a checkpoint, by their names. */
  readonly #patches = new Map<string, { readonly draft: PatchDraft; readonly until: number }>();

  constructor(ports: ThreadPorts<FromBackground>, imageNames: ImageNames) {
    this.#ports = ports;
    this.#imageNames = imageNames;
    this.#room = new FetchRoom(ports);
  }

  /** `older` is the current database file, whose pages an image reuses where they are equal. */
  begin(job: Begin, older: string): void {
    this.drop(true);
    this.#withDiskSpace(job, () => {
      this.#reuseDamaged();
      this.#start(job, older);
    });
  }

  /** Returns whether a checkpoint to `index` may begin. An earlier state must not be written into the base file beneath a patch. */
  admitsCheckpoint(index: LogIndex): boolean {
    if (this.#patches.values().some(({ until }) => index < until)) return false;
    this.#patches.clear();
    return true;
  }

  /** Deletes an image or a patch that will not be installed. */
  remove(file: string): void {
    this.#patches.get(file)?.draft.shrinkBase();
    this.#patches.delete(file);
    removeBase(this.#ports.files, this.#ports.dir, file);
  }

  /** Turns a fetched image or patch back into the draft with which the next fetch starts. */
  reuse(file: string): void {
    const { files, dir } = this.#ports;
    const draft = dataPaths.isPatchName(file) ? patchDraftFile : fetchFile;
    this.drop(true);
    if (files.exists(`${dir}/${file}`)) files.rename(`${dir}/${file}`, `${dir}/${draft}`);
    this.remove(file);
  }

  take({ id, ask, bytes }: Extract<ToBackground, { type: "fetch-chunk" }>): void {
    if (this.#current?.job.id !== id) return;
    const { job, fetch } = this.#current;
    this.#withDiskSpace(job, () => {
      const fromMs = this.#ports.clock.monotonicMs();
      const taken = fetch.take(bytes);
      freeBytes(bytes);
      if (taken.ok) this.#continue(job, fetch, this.#ports.clock.monotonicMs() - fromMs);
      else this.#ports.post({ type: "fetch-damaged", id, ask });
    });
  }

  drop(isNeeded: boolean): void {
    const { files, dir } = this.#ports;
    this.#current?.fetch.draft.close();
    this.#current = null;
    if (!isNeeded) for (const name of [fetchFile, patchDraftFile]) files.remove(`${dir}/${name}`);
  }

  /** Deletes the draft that an interrupted transfer has left for resuming. */
  dropInterrupted(): void {
    if (this.#current === null) this.drop(false);
  }

  /** Makes a database that was set aside the draft, so that the fetch repairs it in place and needs no room for a second one. */
  #reuseDamaged(): void {
    const { files, dir } = this.#ports;
    if (!files.exists(dataPaths.setAsideMark(dir))) return;
    const aside = dataPaths.damagedDir(dir);
    // An image is newer than `db.sqlite`, and sorts after it.
    const newest = files.list(aside).findLast((name) => name.endsWith(".sqlite"));
    if (newest !== undefined) files.rename(`${aside}/${newest}`, `${dir}/${fetchFile}`);
    removeDamagedData(files, dir);
  }

  #start(job: Begin, older: string): void {
    const ports = this.#ports;
    const { files, dir, hasher, clock } = ports;
    const { shape } = job;
    const base = job.patchUntil === undefined ? null : patchableBase(ports, shape);
    if (this.#shortage?.baseIndex !== lastCheckpoint(ports).index) this.#shortage = null;
    const plan = planFetch({
      checksum: shape.checksum,
      roomBytes: this.#room.totalBytes,
      imageBytes: imageBytes(shape),
      canPatch: base !== null,
      hasImageDraft: files.exists(`${dir}/${fetchFile}`),
      shortage: this.#shortage,
      nowMs: clock.monotonicMs(),
    });
    if (plan.type === "refuse") {
      this.#refuse(job, plan.neededBytes);
      return;
    }
    if (plan.type !== "image") files.remove(`${dir}/${fetchFile}`);
    if (plan.type !== "store") files.remove(`${dir}/${patchDraftFile}`);
    const draft =
      plan.type === "image" || base === null
        ? new ImageDraft(ports, shape, older)
        : new PatchDraft(ports, shape, base, plan.type);
    this.#current = { job, fetch: new SnapshotFetch(hasher, shape, draft) };
    this.#continue(job, this.#current.fetch, 0);
  }

  #continue(job: Begin, fetch: SnapshotFetch, busyMs: number): void {
    const { post } = this.#ports;
    const { id } = job;
    const { draft } = fetch;
    const lackingBytes = draft.isStoring ? draft.neededBytes - this.#room.draftBytes - this.#room.freeBytes : 0;
    if (lackingBytes > 0 && lackingBytes <= this.#room.spareBytes) {
      this.drop(true);
      post({ type: "fetch-failed", id, reason: "it needs the room of the log's spare files", lacks: "spares" });
      return;
    }
    if (lackingBytes > 0 || this.#seemsTooLarge(fetch)) {
      this.#noteShortage(draft.neededBytes, null, null);
      if (!(draft instanceof PatchDraft)) {
        this.#refuse(job, draft.neededBytes);
        return;
      }
      draft.discard();
    }
    for (const ask of fetch.asks()) post({ type: "fetch-ask", id, ask, busyMs });
    if (fetch.isWhole) this.#finish(job, fetch);
  }

  /** An estimate is needed only as long as the differences have not been counted. */
  #seemsTooLarge({ draft, progress }: SnapshotFetch): boolean {
    const isCounted = (this.#shortage?.countedFor ?? null) !== null;
    if (isCounted || !draft.isStoring || !(draft instanceof PatchDraft)) return false;
    return seemsTooLarge(progress, draft.neededBytes, this.#room.totalBytes);
  }

  #finish(job: Begin, fetch: SnapshotFetch): void {
    const { post } = this.#ports;
    const { id, shape, patchUntil = 0 } = job;
    const { draft } = fetch;
    if (!draft.isStoring) {
      const neededBytes = Math.min(draft.neededBytes, imageBytes(shape));
      this.#noteShortage(draft.neededBytes, shape.checksum, null);
      if (neededBytes > this.#room.totalBytes) this.#refuse(job, neededBytes);
      else {
        this.drop(false);
        post({ type: "fetch-failed", id, reason: "its pages were only counted, and will fit the next time" });
      }
      return;
    }
    const image = fetch.finish(this.#imageNames);
    this.drop(true);
    if (!image.ok) {
      post({ type: "fetch-failed", id, reason: image.error });
      return;
    }
    this.#shortage = null;
    if (draft instanceof PatchDraft) this.#patches.set(image.value.file, { draft, until: patchUntil });
    post({ type: "fetch-done", id, image: image.value });
  }

  /** Runs `act`. A full disk fails only the transfer, not the node. */
  #withDiskSpace(job: Begin, act: () => void): void {
    unlessDiskFull(act, (reason) => {
      const draft = this.#current?.fetch.draft;
      const neededBytes = draft?.neededBytes ?? 0;
      draft?.discard();
      this.drop(false);
      this.#noteShortage(neededBytes, null, { reason, roomBytes: this.#room.totalBytes });
      this.#refuse(job, neededBytes);
    });
  }

  #noteShortage(neededBytes: number, countedFor: bigint | null, refusal: Shortage["refusal"]): void {
    const count = (this.#shortage?.count ?? 0) + 1;
    const sinceMs = this.#ports.clock.monotonicMs();
    this.#shortage = { neededBytes, countedFor, refusal, count, sinceMs, baseIndex: lastCheckpoint(this.#ports).index };
  }

  /** Frees what the download has taken, and reports the need. */
  #refuse({ id, shape }: Begin, neededBytes: number): void {
    this.drop(false);
    const reason = this.#room.describeNeed(neededBytes, imageBytes(shape), this.#shortage?.refusal?.reason ?? null);
    this.#ports.post({ type: "fetch-failed", id, reason, lacks: "room" });
  }
}
