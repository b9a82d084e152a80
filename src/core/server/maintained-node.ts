import { messageOf, type Outcome } from "../base/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import { type LocalOperations, localSql } from "../requests/local/mod.ts";
import { housekeeper, internalOptions, type OwnFailure, type RequestOptions } from "../service/mod.ts";
import { listedDatabase, listQuery } from "../sql/request/mod.ts";
import { liftedTimeoutMs, optionsOf } from "../sql/results/mod.ts";
import type { MaintainedNode } from "./maintenance.ts";

/** Adapts the node to the interface that `Maintenance` needs. */
export function maintained(host: NodeHost, local: LocalOperations, signal: AbortSignal): MaintainedNode {
  const sql = localSql(local, { ...housekeeper, isClosed: () => signal.aborted });
  return {
    get isLeader() {
      return host.isOpen && host.cluster.role === "leader";
    },
    get lastIndex() {
      return host.node.lastIndex;
    },
    databasesAfter: async (after) => {
      const page = await sql.query([listQuery({ prefix: "", after, limit: 1_000 })], internalOptions("weak"));
      return page.ok ? page.value.map(listedDatabase) : [];
    },
    vacuum: () => faultOf(sql.execute("VACUUM", optionsFor())),
    optimize: (database) => faultOf(sql.optimize(optionsFor(database))),
  };
}

/** `-db-timeout` is not meant for a VACUUM. A tenant keeps its limits, because others wait for it. */
function optionsFor(database?: string): RequestOptions {
  const own = database === undefined ? { dbTimeoutMs: liftedTimeoutMs } : { database, isConfined: true };
  return internalOptions("weak", optionsOf(own));
}

async function faultOf(work: Promise<Outcome<unknown, OwnFailure>>): Promise<string | null> {
  try {
    const outcome = await work;
    if (outcome.ok) return null;
    return "message" in outcome.error ? outcome.error.message : "not leader";
  } catch (error) {
    return messageOf(error);
  }
}
