/** Requests to a guest and to its hub. */
import { clusterKey } from "../../../support/cluster-key.ts";
import type { Answer } from "./answers.ts";
import { answerOf, call, get, type HttpCase, post, read, runHttpCases } from "./http-runner.ts";
import { asAdmin, withKey } from "./key-cases.ts";
import { pipeline } from "./libsql-cases.ts";
import type { Stage, StagedNode } from "./stage.ts";

const members = { form: "members" } as const;
const sell = post("/db/execute", ["INSERT INTO sales VALUES('tea')"]);
const sales = (level: string): HttpCase => read("SELECT count(*) FROM sales", `&level=${level}`);

const onlineCases: readonly HttpCase[] = [
  read("SELECT * FROM prices", "&level=none"),
  sell,
  ...[sell, sell].map((sent) => withKey("sale-1", sent)),
  post("/db/execute?queue&wait", ["INSERT INTO sales VALUES('milk')"]),
  pipeline("INSERT INTO sales VALUES('coffee')"),
  ...["none", "auto", "weak", "linearizable", "strong"].map(sales),
  post("/db/execute", ["DELETE FROM prices"]),
  post("/db/execute?redirect", ["INSERT INTO sales VALUES('sugar')"]),
  ...["/readyz", "/readyz?sync", "/tokens", "/db/backup"].map((path) => get(path)),
  ...["/nodes", "/leader", "/status?key=store.raft"].map((path) => get(path, members)),
  get("/db/backup?noleader", { form: "file" }),
  ...["/erase", "/databases/acme", "/leader"].map((path) => post(path)),
  post("/db/load", "CREATE TABLE loaded(x);"),
  call("DELETE", "/remove", { body: '{"id":"hub"}' }),
];

const hubCases: readonly HttpCase[] = [
  get("/nodes?guests", members),
  get("/status?key=guests", members),
  get("/metrics", { form: "metrics" }),
  post("/tokens/hidden", { perms: ["replicate"], tables: { sales: ["read"] } }),
].map((sent) => asAdmin({ ...sent, name: `on the hub: ${sent.method} ${sent.path}` }));

const offlineCases: readonly HttpCase[] = [sales("none"), get("/readyz?noleader")].map((sent) => ({
  ...sent,
  name: `without the hub: ${sent.name ?? sent.path}`,
}));

/** Starts a hub with two tables, and saves a token that may read both and insert into `sales`. */
export async function startHub(stage: Stage): Promise<StagedNode & { url: string; tokenFile: string }> {
  const hub = await stage.node("hub", ["-cluster-key", stage.file("cluster.key", clusterKey)]);
  const terms = { perms: ["replicate", "query", "execute"], tables: { "*": ["read"], sales: ["read", "insert"] } };
  const setup = [
    post("/tokens/till", terms),
    post("/db/execute", ["CREATE TABLE prices AS SELECT 'tea' AS item, 250 AS cents", "CREATE TABLE sales(item TEXT)"]),
  ];
  const [token] = await runHttpCases(hub.port, setup.map(asAdmin));
  return { ...hub, url: `http://127.0.0.1:${hub.port}`, tokenFile: stage.file("till.token", token?.body ?? "") };
}

export async function guestAnswers(stage: Stage): Promise<readonly Answer[]> {
  const hub = await startHub(stage);
  const guest = await stage.node("guest", ["-hub", hub.url, "-hub-token", hub.tokenFile]);
  const online = [...(await runHttpCases(guest.port, onlineCases)), ...(await runHttpCases(hub.port, hubCases))];
  await hub.server.end("SIGKILL");
  return [...online, ...(await runHttpCases(guest.port, offlineCases))].map(answerOf);
}

const flush = post("/outbox/flush");

const outboxCases: readonly HttpCase[] = [
  post("/outbox", [["INSERT INTO sales VALUES(?)", "tea"]]),
  post("/outbox", ["INSERT INTO sales VALUES(NULL)"], { keep: { WRITE: /"id":"(.+?)"/ } }),
  post("/outbox", ["BEGIN"]),
  flush,
  sales("none"),
  read("SELECT 1", "&db=shop"),
  get("/outbox?limit=1"),
  post("/outbox/rejected/{WRITE}"),
  flush,
  call("DELETE", "/outbox/held"),
  call("DELETE", "/outbox/rejected/{WRITE}"),
  call("DELETE", "/outbox/rejected"),
  get("/outbox"),
];

/** Uses the outbox of a guest of one named database. */
export async function outboxAnswers(stage: Stage): Promise<readonly Answer[]> {
  const hub = await startHub(stage);
  const setup = [
    post("/databases/shop"),
    post("/db/execute?db=shop", ["CREATE TABLE sales(item TEXT NOT NULL)"]),
    post("/tokens/shop", { perms: ["replicate", "query", "execute"], db: "shop" }),
  ];
  const token = (await runHttpCases(hub.port, setup.map(asAdmin))).at(-1);
  const guest = await stage.node("guest", ["-hub", hub.url, "-hub-token", stage.file("shop.token", token?.body ?? "")]);
  return (await runHttpCases(guest.port, outboxCases)).map(answerOf);
}
