import { internalOptions, type LiveReads, ownCaller, type WatchedResults } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import type { LocalOperations } from "./local-operations.ts";

/** Runs live queries on this node's reader threads. */
export const localLiveReads = (local: LocalOperations): LiveReads => ({
  async run(queries, options) {
    const body = new TextEncoder().encode(JSON.stringify(queries));
    let found: WatchedResults | null = null;
    const watched = (results: WatchedResults): void => {
      found = results;
    };
    const requestOptions = internalOptions("none", options);
    const reply = await local.statements(
      { kind: kinds.watch, body, requestOptions, watched, isShared: queries.length > 1 },
      ownCaller,
    );
    return found ?? ("message" in reply ? reply.message : reply.type);
  },
});
