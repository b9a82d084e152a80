import { joinBytes, partitionPoint, present } from "../../base/mod.ts";
import type { Rejection } from "../../sql/request/mod.ts";
import { type FileName, placeOf, type Source, type WritePlace, writeIdOf } from "./file-names.ts";
import { asNothingWritten, type OutboxDisk } from "./outbox-disk.ts";

interface Note extends Rejection {
  /** Set if the body is not what was added. */
  readonly isDamaged?: boolean;
}

export interface RejectedWrite extends Note {
  readonly id: string;
  readonly source: Source;
  readonly body: Uint8Array;
}

export type RejectedName = Extract<FileName, { type: "rejected" }>;

interface RejectedFile {
  readonly name: RejectedName;
  readonly sizeBytes: number;
  /** Without the forgotten ones. */
  count: number;
}

const byPlace = ({ name: left }: RejectedFile, { name: right }: RejectedFile): number =>
  left.source.number - right.source.number || left.through - right.through;

/** Whether a file may have a write at or after this place. */
const reaches = ({ name }: RejectedFile, { number, position }: WritePlace): boolean =>
  name.source.number > number || (name.source.number === number && name.through > position);

/**
 * The writes that the hub has rejected, in the order in which they were added. Each answer that has some gets a file, which appears
 * atomically. The note of a record is its `Note` as JSON, and `done` means that it has been forgotten.
 */
export class RejectedWrites {
  readonly #disk: OutboxDisk;
  #files: RejectedFile[] = [];

  constructor(disk: OutboxDisk) {
    this.#disk = disk;
  }

  get files(): readonly Readonly<RejectedFile>[] {
    return this.#files;
  }

  /** Reads the files of earlier processes. Returns the number of records that damage has destroyed. */
  async load(names: readonly RejectedName[]): Promise<number> {
    let damagedCount = 0;
    for (const name of names) {
      const bytes = await this.#disk.read(name);
      const states = Array.from(this.#disk.recordsOf(name.source).read(bytes), ({ state }) => state);
      damagedCount += states.filter((state) => state === "damaged").length;
      this.#files.push({ name, sizeBytes: bytes.length, count: states.filter((state) => state === "open").length });
    }
    this.#files.sort(byPlace);
    return damagedCount;
  }

  /** Durably keeps writes from before the position `through` of a file. */
  async keep(source: Source, through: number, writes: readonly Omit<RejectedWrite, "id" | "source">[]): Promise<void> {
    const disk = this.#disk;
    const name: RejectedName = { type: "rejected", source, through };
    const records = disk.recordsOf(source);
    const encoded = writes.map(({ body, ...note }, nth) =>
      records.encode({ note: JSON.stringify(note), body }, nth, nth),
    );
    const bytes = joinBytes([...encoded, records.seal(writes.length)]);
    const draft = `${disk.dir}/rejected.new`;
    await this.#write(draft, bytes).catch(asNothingWritten);
    await disk.files.call("rename", draft, disk.pathOf(name));
    await disk.syncDir();
    this.#files.push({ name, sizeBytes: bytes.length, count: writes.length });
    this.#files.sort(byPlace);
  }

  async #write(path: string, bytes: Uint8Array): Promise<void> {
    await this.#disk.files.call("remove", path);
    await this.#disk.using(path, "create", async (file) => {
      await file.call("writeAt", bytes, 0);
      await file.call("dataSync");
    });
  }

  /** Yields the writes from a place on, one file's at a time. */
  async *from(place: WritePlace): AsyncGenerator<readonly RejectedWrite[]> {
    for (const file of this.#files.filter((one) => reaches(one, place))) {
      const isLater = file.name.source.number > place.number;
      yield (await this.#read(file)).filter(({ position }) => isLater || position >= place.position);
    }
  }

  /** Durably forgets the writes with these IDs. Returns how many there were. */
  async forget(ids: readonly string[]): Promise<number> {
    const wanted = new Set(ids);
    const holders = new Set(ids.flatMap((id) => this.#holderOf(id) ?? []));
    let forgottenCount = 0;
    for (const file of holders) {
      const offsets = (await this.#read(file)).filter(({ id }) => wanted.has(id)).map(({ offset }) => offset);
      if (offsets.length === file.count) await this.#remove([file]);
      else await this.#disk.markDone(file.name, offsets, "synced");
      file.count -= offsets.length;
      forgottenCount += offsets.length;
    }
    return forgottenCount;
  }

  /** Returns the writes that a file still has. */
  async writesIn(name: RejectedName): Promise<readonly RejectedWrite[]> {
    const file = this.#named(name);
    return file === undefined ? [] : this.#read(file);
  }

  /** Durably forgets all writes that these files still have. Returns how many there were. */
  async forgetFiles(names: readonly RejectedName[]): Promise<number> {
    const files = names.flatMap((name) => this.#named(name) ?? []);
    await this.#remove(files);
    return files.reduce((sum, file) => sum + file.count, 0);
  }

  #named({ source, through }: RejectedName): RejectedFile | undefined {
    const file = this.#firstReaching({ number: source.number, position: through - 1 });
    return file?.name.source.secret === source.secret && file.name.through === through ? file : undefined;
  }

  #holderOf(id: string): RejectedFile | undefined {
    const place = placeOf(id);
    return place === null ? undefined : this.#firstReaching(place);
  }

  #firstReaching(place: WritePlace): RejectedFile | undefined {
    const files = this.#files;
    return files[partitionPoint(0, files.length, (nth) => !reaches(present(files[nth], "it is in range"), place))];
  }

  async #remove(files: readonly RejectedFile[]): Promise<void> {
    if (files.length === 0) return;
    for (const { name } of files) await this.#disk.remove(name);
    await this.#disk.syncDir();
    const removed = new Set(files);
    this.#files = this.#files.filter((file) => !removed.has(file));
  }

  async #read({ name }: RejectedFile): Promise<readonly (RejectedWrite & { readonly offset: number })[]> {
    const { source } = name;
    const entries = [...this.#disk.recordsOf(source).read(await this.#disk.read(name))];
    return entries
      .filter(({ state }) => state === "open")
      .map(({ note, body, offset }) => {
        const noted: Note = JSON.parse(note);
        return { ...noted, id: writeIdOf(source, noted.position), source, body, offset };
      });
  }
}
