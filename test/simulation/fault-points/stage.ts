/** The node on which a series runs, and everybody there besides the scenario's client. */
import { present } from "../../../src/core/base/mod.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { asLines, type Change, eventsIn } from "../sql/change-stream.ts";
import { type Call, textOf } from "../sql/cluster.ts";
import type { RqliteResult } from "../sql/rqlite-paths.ts";
import { SimulatedCluster } from "../sql/simulated-cluster.ts";
import type { Verdict } from "./claims.ts";
import { Device } from "./device.ts";
import { needsFiles, needsTimeLimit, timeLimitMs } from "./faults.ts";
import { judgeFiles } from "./injection.ts";
import { verdictsOf } from "./rqlite-paths.ts";
import type { Series } from "./series.ts";
import { neighborTable } from "./workloads.ts";

export const tenant = "shop";
/** Long enough for a request to reach the writer's queue. */
const arrivalMs = 4;
const deliveryMsMax = 5000;

/** The write of an innocent client. */
export interface Neighbor {
  readonly name: string;
  readonly isInTenant: boolean;
  readonly verdict: Promise<Verdict>;
}

export const neighborSql = (name: string): string => `INSERT INTO ${neighborTable} VALUES('${name}')`;

export class Stage {
  readonly cluster: SimulatedCluster;
  /** The database before the scenario, and with all its statements applied. */
  backups = { before: new Uint8Array(0), after: new Uint8Array(0) };
  /** The credentials of a token with table rules, if the series has one. */
  limitedUser: Record<string, string> = {};
  device: Device | null = null;
  readonly #sim: Simulation;
  readonly #series: Series;
  /** What the subscriber has received since the last `reset`. */
  #stream = "";

  constructor(sim: Simulation, series: Series) {
    const { path, fault, isTenant } = series;
    this.#sim = sim;
    this.#series = series;
    const sizes = needsFiles(fault) ? { memory: { transactionBytes: 0, temporaryBytes: 0 } } : {};
    this.cluster = new SimulatedCluster(sim, ["table rules", ...(path.needs ? [path.needs] : [])], sizes);
    const flags = ["-tx-idle-max=10s", ...(needsTimeLimit(fault) && !isTenant ? [`-db-timeout=${timeLimitMs}ms`] : [])];
    for (const node of this.cluster.nodes) node.moreFlags = [...node.moreFlags, ...flags];
  }

  get leader(): SimulatedNode {
    return this.cluster.nodes[0];
  }

  urlOf(target: string, isInTenant = this.#series.isTenant): string {
    return isInTenant ? `${target}${target.includes("?") ? "&" : "?"}db=${tenant}` : target;
  }

  async start(): Promise<void> {
    const { cluster } = this;
    const { isTenant, isBusy, fault, workload, path } = this.#series;
    for (const node of cluster.nodes) await cluster.start(node);
    if (needsFiles(fault)) present(this.leader.process, "the leader runs").faults.judge = judgeFiles;
    if (isTenant) {
      await this.#run([`CREATE TABLE ${neighborTable}(name TEXT)`], false);
      const limits = needsTimeLimit(fault) ? { timeout_ms: timeLimitMs } : {};
      await this.#fetch(`/databases/${tenant}`, { body: { limits } });
    }
    await this.#run(workload.schema);
    const before = await this.#fetch(this.urlOf("/db/backup"), { method: "GET" });
    await this.#run(workload.statements);
    this.backups = { before, after: await this.#fetch(this.urlOf("/db/backup"), { method: "GET" }) };
    const hasRules = isBusy && path.takesRules && workload.statements.every((sql) => /^(?:INSERT|UPDATE)/.test(sql));
    const rules = hasRules ? { tables: { "*": ["read", "insert", "update"] } } : {};
    if (path.isGuest) {
      const secret = await this.#createToken({ perms: ["replicate", "query", "execute"], ...rules });
      this.device = new Device(cluster, secret, isTenant ? tenant : null);
    } else if (hasRules) {
      const secret = await this.#createToken({ perms: ["query", "execute"], ...rules });
      this.limitedUser = { authorization: `Bearer ${secret}` };
    }
    if (!isBusy) return;
    const received = (chunk: Uint8Array) => {
      this.#stream += Buffer.from(chunk);
    };
    void cluster.send(this.leader, this.urlOf("/db/changes?exact"), { ...asLines, waitMsMax: 1e9, received });
    await this.#awaitChange("");
  }

  /** Restores the database, which also closes every connection to it. */
  async reset(): Promise<void> {
    await this.#fetch(this.urlOf("/db/load"), { body: this.backups.before });
    if (this.#series.isTenant) await this.#run([`DELETE FROM ${neighborTable}`], false);
    if (this.#series.isBusy || this.#series.path.needs === "write lease") await this.#run([neighborSql("first")]);
    if (this.#series.isBusy) await this.#awaitChange("first");
    this.#stream = "";
    await this.device?.connect();
  }

  /** Sets the tenant's quota, or removes it. */
  async setQuota(bytesMax: number | null): Promise<void> {
    await this.#fetch(`/databases/${tenant}`, { method: "PATCH", body: { limits: { bytes_max: bytesMax } } });
  }

  /** Keeps a parallel transaction open, so that every insert must reserve its row ID. Returns a function that rolls it back. */
  async reserveRowIds(): Promise<() => Promise<HttpReply>> {
    const [token] = Object.values(JSON.parse(`${await this.#fetch(this.urlOf("/db/transaction?mode=parallel"))}`));
    const body = ["INSERT INTO item(data) VALUES('')", "INSERT INTO document(text) VALUES('')"];
    await this.#fetch(this.urlOf(`/db/execute?tx=${token}&seq=1`), { body });
    return () => this.cluster.send(this.leader, this.urlOf(`/db/transaction/rollback?tx=${token}&seq=2`));
  }

  /** Holds the writer at one write, so that the caller's next one shares a group with a neighbor before it and one after it. */
  async gather(neighbors: Neighbor[], sleep: (ms: number) => Promise<void>): Promise<void> {
    const { isTenant, path } = this.#series;
    const engine = this.leader.process?.threads.find(({ name }) => name.includes("engine"));
    present(engine, "the leader has an engine").pause(6 * arrivalMs);
    const write = (isInTenant: boolean, delayMs: number) => {
      const name = `neighbor ${neighbors.length}`;
      const verdict = this.#sim.sleep(delayMs).then(() => this.write(neighborSql(name), isInTenant));
      neighbors.push({ name, isInTenant, verdict });
    };
    write(false, 0);
    // A long write runs in a reader thread, where a fault can't tell whose it is.
    write(isTenant && path.replacesAll !== true && path.needs !== "long writes", arrivalMs);
    write(false, 5 * arrivalMs);
    await sleep(2 * arrivalMs);
  }

  async write(sql: string, isInTenant = this.#series.isTenant): Promise<Verdict> {
    const url = this.urlOf("/db/execute", isInTenant);
    return verdictsOf(await this.cluster.send(this.leader, url, { body: [sql] }), 1).whole;
  }

  /** Ends the request that is running and is nobody else's, as an administrator would. */
  async endRequest(): Promise<void> {
    await this.#sim.sleep(250);
    const { activity } = JSON.parse(`${await this.#fetch("/activity", { method: "GET" })}`);
    for (const { id, sql, state } of activity)
      if (!`${sql}`.includes(neighborTable) && state !== "idle in transaction")
        await this.cluster.send(this.leader, `/activity/${id}`, { method: "DELETE" });
  }

  /** Returns the rows of each query. */
  async read(sqls: readonly string[], isInTenant = this.#series.isTenant): Promise<unknown[][][]> {
    const results = await this.#results(this.urlOf("/db/query?exact", isInTenant), sqls);
    return results.map(({ values = [] }) => values);
  }

  /** Returns the changes since the last `reset` up to a neighbor's, or null if the subscriber was told to start over. */
  async changesThrough(name: string): Promise<Change[] | null> {
    await this.#awaitChange(name);
    const events = eventsIn(this.#stream);
    if (events.some(({ type }) => type === "reset")) return null;
    return events.flatMap((event) => event.events ?? []).filter(({ table }) => table !== neighborTable);
  }

  async #awaitChange(name: string): Promise<void> {
    const dueMs = this.#sim.nowMs + deliveryMsMax;
    while (!(this.#stream.includes(name && `"${name}"`) && this.#stream.endsWith("\n"))) {
      if (this.#sim.nowMs > dueMs) throw new Violation("the change stream goes on", this.#stream.slice(-500));
      await this.#sim.sleep(5);
    }
  }

  async #createToken(body: object): Promise<string> {
    return JSON.parse(`${await this.#fetch("/tokens/limited", { body })}`).secret;
  }

  #run(sqls: readonly string[], isInTenant = this.#series.isTenant): Promise<unknown> {
    return this.#results(this.urlOf("/db/execute", isInTenant), sqls);
  }

  async #results(url: string, body: readonly string[]): Promise<RqliteResult[]> {
    const text = `${await this.#fetch(url, { body })}`;
    if (text.includes('"error"')) throw new Violation("the next request works", `${url}: ${text}`);
    return JSON.parse(text).results;
  }

  async #fetch(url: string, call?: Call): Promise<Buffer<ArrayBuffer>> {
    const reply = await this.cluster.send(this.leader, url, call);
    if (reply.type === "answer" && reply.status < 300) return Buffer.from(reply.body);
    throw new Violation("the next request works", `${url}: ${reply.type} ${textOf(reply)}`);
  }
}
