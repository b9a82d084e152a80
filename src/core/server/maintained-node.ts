import { messageOf, type Outcome } from "../base/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import { type LocalOperations, localSql } from "../requests/local/mod.ts";
import { housekeeper, internalOptions, type OwnFailure, type OwnSql, type RequestOptions } from "../service/mod.ts";
import { listedDatabase, listQuery, type OptimizedDatabase, refreshStatistics } from "../sql/request/mod.ts";
import { liftedTimeoutMs, plainOptions } from "../sql/results/mod.ts";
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
    vacuum: () => faultOf(sql.execute("VACUUM", optionsFor()).then(orThrow)),
    optimize: (database) =>
      faultOf(refreshStatistics(optimized(sql, optionsFor(database)), database === undefined ? "default" : "named")),
  };
}

/** `-db-timeout` is not meant for a VACUUM. A tenant keeps its limits, because others wait for it. */
function optionsFor(database?: string): RequestOptions {
  const own = database === undefined ? { dbTimeoutMs: liftedTimeoutMs } : { database, isConfined: true };
  return internalOptions("weak", { ...plainOptions, ...own });
}

function optimized(sql: OwnSql, options: RequestOptions): OptimizedDatabase {
  return {
    query: async (text) => orThrow(await sql.query([text], options)),
    execute: async (texts) => {
      const statements = texts.map((text) => [text] as const);
      return orThrow(await sql.batch("execute", statements, options)).flat();
    },
  };
}

function orThrow<T>(outcome: Outcome<T, OwnFailure>): T {
  if (outcome.ok) return outcome.value;
  throw new Error("message" in outcome.error ? outcome.error.message : "not leader");
}

const faultOf = (work: Promise<unknown>): Promise<string | null> => work.then(() => null, messageOf);
