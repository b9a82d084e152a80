/** Point reads on three nodes at each consistency level. Without a level, quolite's read is linearizable and rqlite's is weak. */
import type { Contest, Contestant } from "./contest.ts";
import { bodyOf, randomMark } from "./load.ts";
import { checkAnswer, fill, type Row, type Subject, turn } from "./rows.ts";

export const readLevelsTitle = "read levels on three nodes";
const levels = ["none", "weak", "default", "linearizable", "strong"] as const;
const nodes = ["leader", "follower"] as const;
const manyClients = 64;
const body = bodyOf(["SELECT * FROM items WHERE id = ?", randomMark]);

function reads(level: (typeof levels)[number], node: (typeof nodes)[number], clients: number): Row {
  const path = level === "default" ? "/db/query" : `/db/query?level=${level}`;
  const measure = async ({ cluster, tableRows, turnSeconds }: Subject): Promise<number> => {
    const { url } = await cluster[node]();
    const load = { path, body, clients, randomMax: tableRows, seconds: turnSeconds };
    await checkAnswer(url, load, `"values":[[1,`);
    const { requests, seconds } = await turn(url, load);
    return requests / seconds;
  };
  return {
    name: `${level}, ${node}, ${clients} ${clients === 1 ? "client" : "clients"}`,
    unit: "/s",
    isCold: true,
    measure,
  };
}

const rowsWith = (clients: number): readonly Row[] =>
  nodes.flatMap((node) => levels.map((level) => reads(level, node, clients)));

export const readLevelRows: readonly Row[] = [...rowsWith(1), ...rowsWith(manyClients)];

/** The rows share most of their code, so one turn of each busy row warms up all of them. That keeps the table within minutes. */
async function fillAndWarmUp(subject: Subject): Promise<void> {
  await fill(subject);
  for (const { measure } of rowsWith(manyClients)) await measure(subject);
}

export const readLevelsContest = (contestants: readonly Contestant[]): Contest => ({
  title: readLevelsTitle,
  nodes: 3,
  contestants,
  rows: readLevelRows,
  turnsMax: 2,
  fill: fillAndWarmUp,
});
