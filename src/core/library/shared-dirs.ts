import { done } from "../base/mod.ts";
import { type Consistency, type Database, failure } from "../client/mod.ts";
import type { DatabaseNode } from "./node-transport.ts";

/** A running node, and a function that wraps it in a `Database`. */
export interface Started {
  readonly node: DatabaseNode;
  /** Settles once the stopped node has unlocked its data directory, or has taken too long to. */
  awaitUnlock(): Promise<void>;
  databaseOf(node: DatabaseNode, consistency: Consistency): Database;
}

/** A data directory that this process has open. Other versions of the package share it, so its shape must not change. */
interface SharedDir {
  readonly flags: string;
  /** Returns another database on the same node, or null if the node has stopped. */
  share(consistency: Consistency): Promise<Database | null>;
}

/** The registry is global, because bundlers and hot reloading may evaluate this module several times in one process. */
const dirsKey = Symbol.for("quolite.folders");

/** Opens a data directory, or shares the node that this process already runs on it. The last `close` stops the node. */
export async function openShared(
  dir: string,
  flags: readonly string[],
  consistency: Consistency,
  start: () => Promise<Started>,
): Promise<Database> {
  const scope = globalThis as { [dirsKey]?: Map<string, SharedDir> };
  scope[dirsKey] ??= new Map();
  const dirs = scope[dirsKey];
  const flagsText = JSON.stringify(flags.toSorted());
  for (;;) {
    const shared = dirs.getOrInsertComputed(dir, () => sharedDir(flagsText, start(), () => dirs.delete(dir)));
    const database = await shared.share(consistency);
    if (database === null) continue;
    if (shared.flags === flagsText) return database;
    await database.close();
    throw failure("OPEN_FAILED", `${dir} is already in use with other options in this process: close it first`);
  }
}

function sharedDir(flags: string, starting: Promise<Started>, forget: () => void): SharedDir {
  let users = 0;
  let isEnding = false;
  const forgotten = starting
    .then(async ({ node, awaitUnlock }) => {
      await node.ended;
      if (isEnding) await awaitUnlock();
    })
    .then(forget, forget);
  return {
    flags,
    async share(consistency) {
      const { node, databaseOf } = await starting.catch(async (error) => {
        await forgotten;
        throw error;
      });
      if (isEnding) return forgotten.then(() => null);
      users++;
      const stop: DatabaseNode["stop"] = async () => {
        isEnding = --users === 0;
        return isEnding ? node.stop() : done(null);
      };
      const shared: DatabaseNode = {
        get current() {
          return node.current;
        },
        ended: node.ended,
        restarting: () => node.restarting(),
        stop,
      };
      return databaseOf(shared, consistency);
    },
  };
}
