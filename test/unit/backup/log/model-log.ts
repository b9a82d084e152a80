import type { FilePacker } from "../../../../src/core/backup/log/file-body.ts";
import type { ShippedNode } from "../../../../src/core/backup/log/log-shipper.ts";
import { chainOf, newestOf, type ReplicaFile } from "../../../../src/core/backup/log/replica-files.ts";
import { createHasher, logIndex, term } from "../../../../src/core/base/mod.ts";
import { LogFeed } from "../../../../src/core/cluster/replication/log-feed.ts";
import type { Snapshot } from "../../../../src/core/service/mod.ts";
import { type LtxHeader, LtxReader, LtxWriter, parseLtxName } from "../../../../src/core/storage/ltx/mod.ts";
import type { EntryFrames } from "../../../../src/core/storage/pages/mod.ts";
import { FrameHistory } from "../../../../src/core/storage/threads/mod.ts";
import type { MemoryStore } from "./memory-store.ts";

const hasher = await createHasher();

/** One state of the database: a number in each page. */
export interface ModelState {
  readonly pageSize: number;
  readonly pages: readonly number[];
}

/** A change of the database: the pages that it writes, and the number of pages afterwards. */
export interface ModelChange {
  readonly pgnos: readonly number[];
  readonly pageCount: number;
  /** Set if the change replaces the whole database. */
  readonly pageSize?: number;
}

const empty: ModelState = { pageSize: 512, pages: [] };

/** The committed log of a cluster, and the states of its database. */
export class ModelLog {
  readonly frames: EntryFrames[] = [];
  readonly states: ModelState[] = [empty];
  /** After this index, the states differ from those of other logs with the same entries. */
  #forkIndex = Number.POSITIVE_INFINITY;

  /** Returns the log of a copy of a data directory that was taken at this index. */
  copy(index: number): ModelLog {
    const copy = new ModelLog();
    copy.frames.push(...this.frames.slice(0, index));
    copy.states.push(...this.states.slice(1, index + 1));
    copy.#forkIndex = index;
    return copy;
  }

  checksumAt(index: number): bigint {
    return BigInt.asUintN(64, BigInt(index) * 0x9e3779b97f4a7c15n + (index > this.#forkIndex ? 1n : 0n));
  }

  get newest(): ModelState {
    return this.states.at(-1) ?? empty;
  }

  /** Adds an entry. Its index is the number in the pages that it writes. */
  commit({ pgnos, pageCount, pageSize }: ModelChange, timeMs: number): void {
    const index = this.states.length;
    const { pages, pageSize: sizeBefore } = this.newest;
    const isImage = pageSize !== undefined;
    const written = new Set(pgnos);
    const after = Array.from({ length: pageCount }, (_, at) =>
      isImage || written.has(at + 1) || at >= pages.length ? index : (pages[at] ?? 0),
    );
    const changed = after.flatMap((value, at) => (value === index ? [at + 1] : []));
    this.states.push({ pageSize: pageSize ?? sizeBefore, pages: after });
    this.frames.push({
      index: logIndex(index),
      term: term(1),
      pageSize: pageSize ?? sizeBefore,
      pageCount,
      checksum: this.checksumAt(index),
      leaderTimeMs: isImage ? null : timeMs,
      pgnos: isImage ? new Uint32Array(0) : Uint32Array.from(changed),
      segments: new Uint32Array(0),
      positions: new Float64Array(0),
      image: isImage ? "image" : null,
    });
  }
}

const packer: FilePacker = {
  begin(header) {
    const writer = new LtxWriter(header, hasher);
    let parts: Uint8Array[] = [];
    const taken = () => {
      const bytes = new Uint8Array(Buffer.concat(parts));
      parts = [];
      return bytes;
    };
    return {
      begin: async () => writer.begin(),
      add: async (pgnos, pages) => {
        for (const [at, pgno] of pgnos.entries())
          parts.push(writer.page(pgno, pages.subarray(at * header.pageSize, (at + 1) * header.pageSize)));
        return taken();
      },
      end: async () => {
        parts.push(writer.end());
        return taken();
      },
      drop: () => undefined,
    };
  },
};

/** One node of the cluster: it has the log up to some entry. */
export class ModelNode implements ShippedNode {
  readonly committedLog: LogFeed;
  readonly packer = packer;
  readonly clusterId: string;
  readonly conflict = { isKnown: false };
  recovery: ShippedNode["recovery"] = null;
  standby: ShippedNode["standby"] = null;
  readonly knowsClusterId = true;
  isLeading = false;
  /** Snapshots that are open. */
  opened = 0;
  readonly #log: ModelLog;
  readonly #history: FrameHistory;
  #index: number;

  /** `index`: of its last checkpoint. */
  constructor(log: ModelLog, index = 0, clusterId = "one") {
    const { pageSize, pages } = log.states[index] ?? empty;
    const base = { index: logIndex(index), file: "db.sqlite", pageSize, pageCount: pages.length };
    this.clusterId = clusterId;
    this.#log = log;
    this.#index = index;
    this.#history = new FrameHistory(base, log.checksumAt(index), []);
    const history = (): FrameHistory => this.#history;
    this.committedLog = new LogFeed({ history, log: (text) => expectNothing(text) }, 2 ** 20);
  }

  isLeader(): boolean {
    return this.isLeading;
  }

  isOnlyVoter = (): boolean => true;
  readClocks: ShippedNode["readClocks"] = () => [];

  async confirmLeadership(): Promise<boolean> {
    this.catchUp();
    return this.isLeading;
  }

  /** Learns of entries up to this one, or of all. */
  catchUp(index = this.#log.frames.length): void {
    if (index <= this.#index) return;
    this.#history.ahead.logged(null, this.#log.frames.slice(this.#index, index));
    this.#history.commit(logIndex(index));
    this.#index = index;
    this.committedLog.committed();
  }

  readonly snapshots = {
    open: (): Snapshot => {
      const { pageSize, pages } = this.#log.states[this.#index] ?? empty;
      let isOpen = true;
      this.opened++;
      return {
        index: logIndex(this.#index),
        pageSize,
        pageCount: pages.length,
        checksum: this.#log.checksumAt(this.#index),
        read: async (pgnos) =>
          isOpen ? new Uint8Array(Buffer.concat([...pgnos].map((pgno) => pageOf(pgno, pageSize, pages)))) : null,
        release: () => {
          if (isOpen) this.opened--;
          isOpen = false;
        },
      };
    },
  };
}

function expectNothing(text: string): never {
  throw new Error(text);
}

const pageOf = (pgno: number, pageSize: number, pages: readonly number[]): Buffer => {
  const page = Buffer.alloc(pageSize, pages[pgno - 1] ?? 0);
  page.writeUInt32BE(pages[pgno - 1] ?? 0, 100);
  page.writeUInt32BE(0, 52);
  return page;
};

export const filesIn = (store: MemoryStore): readonly ReplicaFile[] =>
  [...store.objects].flatMap(([key, { bytes, modifiedMs }]) => {
    const [, level, name = ""] = /^ltx\/(\d)\/(.*)$/.exec(key) ?? [];
    const range = parseLtxName(name);
    return range === null ? [] : { ...range, level: Number(level), key, sizeBytes: bytes.length, modifiedMs };
  });

/** Reads a file and verifies it. */
function readFile(store: MemoryStore, key: string): { header: LtxHeader; pages: ReadonlyMap<number, number> } {
  const reader = new LtxReader(hasher);
  const pages = new Map<number, number>();
  reader.feed(store.objects.get(key)?.bytes ?? new Uint8Array(0));
  for (;;) {
    const next = reader.next();
    if (!next.ok) throw new Error(`${key} ${next.error}`);
    if (next.value === null) break;
    pages.set(next.value.pgno, new DataView(next.value.bytes.buffer, next.value.bytes.byteOffset).getUint32(100));
  }
  const end = reader.end();
  if (!end.ok || reader.header === null) throw new Error(`${key} is damaged`);
  return { header: reader.header, pages };
}

export const headerOf = (store: MemoryStore, { key }: ReplicaFile): LtxHeader => readFile(store, key).header;

/** Restores a state as Litestream does: from the last snapshot before it, in as few steps as possible. */
export function restore(store: MemoryStore, through: number): ModelState {
  const files = filesIn(store).filter(({ last }) => last <= through);
  const snapshot = newestOf(files, 9);
  const chain = chainOf(files, snapshot?.last ?? 0, through);
  if (chain === null) throw new Error(`no files lead to ${through}`);
  let state: ModelState = empty;
  for (const { key } of snapshot === null ? chain : [snapshot, ...chain]) {
    const { header, pages } = readFile(store, key);
    if (header.pageSize !== state.pageSize && pages.size < header.pageCount) throw new Error(`${key} lacks pages`);
    const after = Array.from({ length: header.pageCount }, (_, at) => pages.get(at + 1) ?? state.pages[at] ?? -1);
    state = { pageSize: header.pageSize, pages: after };
  }
  return state;
}
