/**
 * The commit mark tells a restarted node how much of its log it may show before it hears from a leader.
 *
 * Raft doesn't need it, because a leader repeats the commit index. So the mark may lag, and a missing or damaged one only sends reads
 * back to the checkpoint. It must never cover an uncommitted entry, though. It therefore names its entry by term and checksum as well
 * as by index, and is ignored if the log has another entry there, as after a release that doesn't know the file has replaced the log.
 */
import { type Hasher, type LogIndex, logIndex } from "../../base/mod.ts";
import { type Files, unlessDiskFull } from "../../ports/mod.ts";
import { type EntryTable, SlotKind } from "../log/mod.ts";
import { commitMarkFile } from "./paths.ts";
import { SlotFile } from "./slot-file.ts";

export interface CommitMark {
  /** An entry that is committed, and durable on this node. */
  readonly index: LogIndex;
  /** Unix time at which the leader had committed nothing later, or null if that is unknown. */
  readonly currentAtMs: number | null;
}

type Disk = { readonly files: Files; readonly dir: string; readonly hasher: Hasher };

const at = { index: 0, term: 8, entryChecksum: 16, currentAtMs: 24 } as const;
const payloadBytes = 32;

function readPayload({ files, dir, hasher }: Disk): DataView | null {
  const payload = SlotFile.read(files, `${dir}/${commitMarkFile}`, SlotKind.commitMark, hasher);
  return payload?.length === payloadBytes ? new DataView(payload.buffer, payload.byteOffset, payloadBytes) : null;
}

/** Returns the index of the saved mark, even if the log has lost that entry, or 0. */
export const markedIndex = (disk: Disk): number => readPayload(disk)?.getFloat64(at.index, true) ?? 0;

/** The file with the mark, which the first `save` creates. Its methods throw FileError, unless the disk is full. */
export class CommitMarkFile {
  readonly #disk: Disk;
  #slots: SlotFile | null = null;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Returns the saved mark, or null if there is none that fits the log. */
  read(log: EntryTable): CommitMark | null {
    const view = readPayload(this.#disk);
    if (view === null) return null;
    const index = logIndex(view.getFloat64(at.index, true));
    const mark = { index, currentAtMs: view.getFloat64(at.currentAtMs, true) || null };
    // A checkpoint has overtaken the mark, whose time still bounds the age of the data.
    if (index < log.start.index) return mark;
    if (index > log.lastIndex) return null;
    const { term, entryChecksum } = log.at(index);
    const isSame =
      term === view.getFloat64(at.term, true) && entryChecksum === view.getBigUint64(at.entryChecksum, true);
    return isSame ? mark : null;
  }

  /** Saves the mark durably, unless the disk is full or a snapshot has overtaken it. */
  save({ index, currentAtMs }: CommitMark, log: EntryTable): void {
    if (index < log.start.index) return;
    const { term, entryChecksum } = log.at(index);
    const view = new DataView(new ArrayBuffer(payloadBytes));
    view.setFloat64(at.index, index, true);
    view.setFloat64(at.term, term, true);
    view.setBigUint64(at.entryChecksum, entryChecksum, true);
    view.setFloat64(at.currentAtMs, currentAtMs ?? 0, true);
    const write = (): void => {
      this.#slots ??= this.#open();
      this.#slots.save(new Uint8Array(view.buffer));
    };
    unlessDiskFull(write, () => undefined);
  }

  /** Opens the file, and replaces a damaged one. */
  #open(): SlotFile {
    const { files, dir, hasher } = this.#disk;
    // An earlier process may have been killed after it created the file, but before it synced the directory.
    files.syncDir(dir);
    const slots = SlotFile.open(files, dir, commitMarkFile, SlotKind.commitMark, hasher);
    if (slots.ok) return slots.value;
    files.remove(`${dir}/${commitMarkFile}`);
    return this.#open();
  }

  close(): void {
    this.#slots?.close();
  }
}
