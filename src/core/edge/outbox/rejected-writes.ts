import { joinBytes, partitionPoint, present } from "../../base/mod.ts";
import { type FileName, placeOf, type Source, type WritePlace, writeIdOf } from "./file-names.ts";
import type { OutboxDisk } from "./outbox-disk.ts";
import { type Entry, headBytes } from "./records.ts";
import { originOf, type StoredNote, type StoredWrite, storedWrite } from "./write-note.ts";

export interface Verdict {
  readonly error: string;
  /** Missing if the hub or the device was of release 0.8.0. */
  readonly code?: string | undefined;
  /** Set if the body is not what was added. */
  readonly isDamaged?: boolean | undefined;
}

interface RejectedNote extends StoredNote, Verdict {
  readonly position: number;
  /** Takes the place of `origin` if the write was first added here, which saves room. */
  readonly birthMs?: number | null | undefined;
}

export interface RejectedWrite extends StoredWrite {
  readonly verdict: Verdict;
}

export type RejectedName = Extract<FileName, { type: "rejected" }>;

interface RejectedFile {
  readonly name: RejectedName;
  readonly sizeBytes: number;
  /** The positions at which its writes were first added, by the secrets of those files. */
  readonly origins: ReadonlyMap<string, Set<number>>;
  /** True if damage had destroyed some of its writes when it was loaded. */
  readonly isDamaged: boolean;
  /** Without the forgotten ones. */
  count: number;
}

const byPlace = ({ name: left }: RejectedFile, { name: right }: RejectedFile): number =>
  left.source.number - right.source.number || left.through - right.through;

/** Whether a file may have a write at or after this place. */
export const reaches = ({ source, through }: Omit<RejectedName, "type">, { number, position }: WritePlace): boolean =>
  source.number > number || (source.number === number && through > position);

/** Equals the ID, unless the write has been resent. */
export const placeTextOf = ({ source, position }: StoredWrite): string => writeIdOf(source, position);

/**
 * The writes that the hub has rejected, in the order in which they were sent. Each answer that has some gets a file, which appears
 * atomically and ends with an empty record. The note of a record is its `RejectedNote` as JSON, and `done` means that it has been forgotten.
 */
export class RejectedWrites {
  readonly #disk: OutboxDisk;
  #files: RejectedFile[] = [];
  /** The places of the writes that have been resent, by their IDs. */
  readonly #movedTo = new Map<string, string>();

  constructor(disk: OutboxDisk) {
    this.#disk = disk;
  }

  get files(): readonly Readonly<RejectedFile>[] {
    return this.#files;
  }

  /** Reads the files of earlier processes, and passes the writes of each to `found`. */
  async load(names: readonly RejectedName[], found: (writes: readonly RejectedWrite[]) => void): Promise<void> {
    for (const name of names) {
      const bytes = await this.#disk.read(name);
      const entries = [...this.#disk.recordsOf(name.source).read(bytes)];
      const isCut = entries.length === 0 || bytes.length - (entries.at(-1)?.end ?? 0) !== headBytes;
      const writes = writesOf(name.source, entries);
      this.#index(name, bytes.length, writes, isCut || entries.some(({ state }) => state === "damaged"));
      found(writes);
    }
    this.#files.sort(byPlace);
  }

  #index(name: RejectedName, sizeBytes: number, writes: readonly RejectedWrite[], isDamaged: boolean): void {
    const origins = new Map<string, Set<number>>();
    for (const write of writes) {
      const { secret, position } = originOf(write, null);
      origins.getOrInsertComputed(secret, () => new Set()).add(position);
      if (write.id !== placeTextOf(write)) this.#movedTo.set(write.id, placeTextOf(write));
    }
    this.#files.push({ name, sizeBytes, origins, isDamaged, count: writes.length });
  }

  /** Durably keeps writes from before the position `through` of a file. */
  async keep(source: Source, through: number, writes: readonly RejectedWrite[]): Promise<void> {
    const disk = this.#disk;
    const name: RejectedName = { type: "rejected", source, through };
    const records = disk.recordsOf(source);
    const encoded = writes.map((write, nth) =>
      records.encode({ note: JSON.stringify(noteOf(write)), body: write.body }, nth, nth),
    );
    const bytes = joinBytes([...encoded, records.seal(writes.length)]);
    await disk.replace(disk.pathOf(name), bytes);
    await disk.syncDir();
    this.#index(name, bytes.length, writes, false);
    this.#files.sort(byPlace);
  }

  async find(id: string): Promise<RejectedWrite | null> {
    const file = this.#holderOf(this.#movedTo.get(id) ?? id);
    return file === undefined ? null : ((await this.#read(file)).find((write) => write.id === id) ?? null);
  }

  /** Durably forgets the writes at these places. */
  async forget(places: readonly string[]): Promise<void> {
    const wanted = new Set(places);
    for (const file of new Set(places.flatMap((place) => this.#holderOf(place) ?? []))) {
      const writes = (await this.#read(file)).filter((write) => wanted.has(placeTextOf(write)));
      if (writes.length === 0) continue;
      const offsets = writes.map(({ offset }) => offset);
      // A damaged file stays as the report of its loss.
      if (writes.length === file.count && !file.isDamaged) await this.#remove([file]);
      else await this.#disk.markDone(file.name, offsets, "synced");
      file.count -= writes.length;
      this.#unindex(file, writes);
    }
  }

  #unindex({ origins }: RejectedFile, writes: readonly RejectedWrite[]): void {
    for (const write of writes) {
      const { secret, position } = originOf(write, null);
      origins.get(secret)?.delete(position);
      if (this.#movedTo.get(write.id) === placeTextOf(write)) this.#movedTo.delete(write.id);
    }
  }

  /** Returns the writes that a file still has. */
  async writesIn(name: RejectedName): Promise<readonly RejectedWrite[]> {
    const file = this.#named(name);
    return file === undefined ? [] : this.#read(file);
  }

  /** Durably forgets all writes that these files still have, and passes those of each to `found`. Returns how many there were. */
  async forgetFiles(
    names: readonly RejectedName[],
    found: (writes: readonly RejectedWrite[]) => void,
  ): Promise<number> {
    const files = names.flatMap((name) => this.#named(name) ?? []);
    for (const file of files) {
      const writes = await this.#read(file);
      this.#unindex(file, writes);
      found(writes);
    }
    await this.#remove(files);
    return files.reduce((sum, file) => sum + file.count, 0);
  }

  #named({ source, through }: RejectedName): RejectedFile | undefined {
    const file = this.#firstReaching({ number: source.number, position: through - 1 });
    return file?.name.source.secret === source.secret && file.name.through === through ? file : undefined;
  }

  #holderOf(placeText: string): RejectedFile | undefined {
    const place = placeOf(placeText);
    return place === null ? undefined : this.#firstReaching(place);
  }

  #firstReaching(place: WritePlace): RejectedFile | undefined {
    const files = this.#files;
    return files[partitionPoint(0, files.length, (nth) => !reaches(present(files[nth], "it is in range").name, place))];
  }

  async #remove(files: readonly RejectedFile[]): Promise<void> {
    if (files.length === 0) return;
    for (const { name } of files) await this.#disk.remove(name);
    await this.#disk.syncDir();
    const removed = new Set(files);
    this.#files = this.#files.filter((file) => !removed.has(file));
  }

  async #read({ name }: RejectedFile): Promise<ReturnType<typeof writesOf>> {
    return writesOf(name.source, [...this.#disk.recordsOf(name.source).read(await this.#disk.read(name))]);
  }
}

function noteOf(write: RejectedWrite): RejectedNote {
  const { position, note, verdict } = write;
  if (write.id !== placeTextOf(write)) return { position, ...note, ...verdict };
  return { position, ...note, ...verdict, origin: undefined, birthMs: note.origin?.birthMs };
}

function writesOf(source: Source, entries: readonly Entry[]): readonly (RejectedWrite & Pick<Entry, "offset">)[] {
  return entries
    .filter(({ state }) => state === "open")
    .map(({ note, body, offset }) => {
      const { position, birthMs = null, error, code, isDamaged, ...noted }: RejectedNote = JSON.parse(note);
      const origin = noted.origin ?? { number: source.number, secret: source.secret, position, birthMs };
      return {
        ...storedWrite(source, position, { ...noted, origin }, body),
        verdict: { error, code, isDamaged },
        offset,
      };
    });
}
