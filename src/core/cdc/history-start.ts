import type { LogIndex } from "../base/mod.ts";
import { endOfTurn, type Timers } from "../ports/mod.ts";
import type { Caller, RowChanges, RowPosition } from "../service/mod.ts";
import { ChangeReader } from "./commit-writer.ts";
import type { StreamStart } from "./following-client.ts";

/** Work after which the node's other requests get a turn. An entry counts with its changes and this overhead. */
const sliceBytes = 256 * 1024;
const entryBytes = 256;

/** A client that asks for the history of a named database. */
interface HistoryWish {
  readonly database: string;
  readonly caller: Pick<Caller, "isClosed">;
  /** The newest entry. The stream itself notices later changes of the name. */
  readonly through: LogIndex;
}

/**
 * Returns where the history of the database that has a name now begins: at `start`, or behind the last entry in which the name has
 * changed hands. Earlier changes under that name belong to somebody else.
 */
export async function historyStart(
  start: StreamStart,
  { database, caller, through }: HistoryWish,
  rowChanges: RowChanges,
  timers: Timers,
): Promise<StreamStart> {
  let found = start;
  let workBytes = 0;
  for (let place: RowPosition = start.place; place.index < through && !caller.isClosed(); ) {
    const read = await rowChanges.read(place);
    if (read.type === "end") break;
    // The name may have changed hands in the missing entries.
    if (read.type === "missing")
      return { place: { index: read.newest, row: 0 }, reset: { reason: "gap", oldest: read.oldest } };
    const behind = { index: read.index, row: 0 };
    place = read.type === "rows" ? read.next : behind;
    if (read.type !== "rows" || read.index > through) continue;
    const reader = new ChangeReader(read, 0);
    for (let change = reader.next(); change !== null; change = reader.next())
      if (change.type === "reset" && change.reason !== "load" && reader.database === database)
        found = { place: behind, reset: { reason: change.reason } };
    workBytes += entryBytes + read.changes.length;
    if (workBytes < sliceBytes) continue;
    workBytes = 0;
    await endOfTurn(timers);
  }
  return found;
}
