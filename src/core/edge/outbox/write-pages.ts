/** Lists the writes of an outbox by their places, which a rejection leaves as they are. A resent write has a new place at the end. */
import type { OutboxPage, OutboxRow, WriteState } from "../../service/mod.ts";
import type { Source, WritePlace } from "./file-names.ts";
import type { OutboxStore } from "./outbox-store.ts";
import { placeTextOf, reaches, type Verdict } from "./rejected-writes.ts";
import { clientKeyOf, type StoredWrite } from "./write-note.ts";

/** A page ends once its bodies have this size. */
const pageBytesMax = 4 * 1024 * 1024;
const decoder = new TextDecoder();

export interface PageRequest {
  /** Null for both. */
  readonly state: WriteState | null;
  readonly from: WritePlace;
  readonly limit: number;
}

type ListedWrite = StoredWrite & { readonly verdict?: Verdict };

/** The writes of one file on the disk, which lie before the position `through` of their source. */
interface Run {
  readonly source: Source;
  readonly through: number;
  read(): Promise<readonly ListedWrite[]>;
}

export async function pageOf(store: OutboxStore, request: PageRequest): Promise<Pick<OutboxPage, "writes" | "next">> {
  const { from, limit } = request;
  const page: ListedWrite[] = [];
  const ending = (next: ListedWrite | undefined) => ({
    writes: page.map(rowOf),
    next: next === undefined ? null : placeTextOf(next),
  });
  let bytes = 0;
  for (const run of runsOf(store, request))
    for (const write of await run.read()) {
      if (run.source.number === from.number && write.position < from.position) continue;
      if (page.length === limit || bytes >= pageBytesMax) return ending(page.at(-1));
      page.push(write);
      bytes += write.body.length;
    }
  return ending(undefined);
}

function runsOf(store: OutboxStore, { state, from, limit }: PageRequest): readonly Run[] {
  const rejected = (state === "pending" ? [] : store.rejected.files).map(
    ({ name }): Run => ({ source: name.source, through: name.through, read: () => store.rejected.writesIn(name) }),
  );
  const pending = (state === "rejected" ? [] : [...store.lanes.values()].flat()).map((file): Run => {
    const first = Math.max(file.settledCount, file.source.number === from.number ? from.position : 0);
    return {
      source: file.source,
      through: file.count,
      read: () => file.read(({ position }) => position <= first + limit),
    };
  });
  return [...rejected, ...pending]
    .filter((run) => reaches(run, from))
    .sort((left, right) => left.source.number - right.source.number || left.through - right.through);
}

const rowOf = ({ id, source: { target }, note: { key, addedMs }, verdict, body }: ListedWrite): OutboxRow => ({
  id,
  state: verdict === undefined ? "pending" : "rejected",
  ...(target.type === "named" && { db: target.name }),
  key: key === undefined ? null : clientKeyOf(key),
  added_at: addedMs === undefined ? null : new Date(addedMs).toISOString(),
  error: verdict?.error ?? null,
  code: verdict?.code ?? null,
  body: decoder.decode(body),
});
