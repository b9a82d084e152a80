/** The ways in which a client can insert a sale, each of which is made exactly-once by other means. */
import type { HttpReply } from "../harness/simulated-http.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { textOf } from "../sql/cluster.ts";
import { type Fleet, isSuccess } from "./fleet.ts";

/** A write on a guest waits this long for the guest's copy. */
export const ownWriteMsMax = 5_000;

export const saleSql = (sale: number): string => `INSERT INTO sales VALUES (${sale})`;

type Way = () => Promise<HttpReply>;

/** The ways that take a single request. */
export function waysToSell(fleet: Fleet, node: SimulatedNode, sale: number): readonly [Way, ...Way[]] {
  const sql = saleSql(sale);
  return [
    () => fleet.send(node, "/db/execute", [sql]),
    () => fleet.send(node, "/db/execute?queue&wait", [sql]),
    () => fleet.send(node, "/db/request", [sql], { headers: { "idempotency-key": `sale-${sale}` } }),
    () => fleet.send(node, "/v2/pipeline", { requests: [{ type: "execute", stmt: { sql } }, { type: "close" }] }),
  ];
}

/** Takes the write lock only with its last request, so that a slow link delays no other write. */
export async function sellInTransaction(fleet: Fleet, node: SimulatedNode, sale: number): Promise<HttpReply> {
  const send = (baton: string | null, ...texts: string[]) =>
    fleet.send(node, "/v2/pipeline", { baton, requests: texts.map((sql) => ({ type: "execute", stmt: { sql } })) });
  const begun = await send(null, "BEGIN");
  return isSuccess(begun) ? send(JSON.parse(textOf(begun)).baton, saleSql(sale), "COMMIT") : begun;
}
