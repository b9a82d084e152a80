/** A cluster with the features of a production system, and an operator who follows docs/troubleshooting.md. */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { promisify } from "node:util";
import { expect } from "vitest";
import { type Answer, ask, eventually, idleCluster, threeNodes } from "../../support/cluster-fixture.ts";
import { adminToken, clusterKey } from "../../support/cluster-key.ts";
import type { ClusterProcess, MemberProcess } from "../../support/cluster-process.ts";
import { adminFunction } from "../../support/page-shell.ts";
import { raftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";

/** The troubleshooting guide, followed by its rarer procedures. */
const page = ["troubleshooting.md", "reference/troubleshooting.md"]
  .map((name) => readFileSync(join(import.meta.dirname, "../../../docs", name), "utf8"))
  .join("\n");

/** Returns a message or a command, which the page must contain. */
export function quoted(text: string): string {
  expect(page).toContain(text);
  return text;
}

/** Returns the page's block of commands that contains the text. */
export function blockWith(text: string): string {
  const block = page.match(/(?<=^```sh\n).*?(?=^```$)/gms)?.find((commands) => commands.includes(text));
  if (block === undefined) throw new Error(`the page has no commands with ${text}`);
  return block;
}

/** Each owner has a token and a database of its name, except that `app` uses the default database. */
export const owners = ["app", "acme", "globex"] as const;
type Owner = (typeof owners)[number];
const allOrders = "SELECT group_concat(item) AS items FROM orders";

/** Three nodes with a cluster key, tokens, named databases and `-replicate`. */
export class ProductionCluster {
  readonly cluster: ClusterProcess;
  readonly keyFile: string;
  replicaDir: string;
  admin: string = adminToken;
  readonly secrets: Record<Owner, string> = { app: "", acme: "", globex: "" };
  /** The rows that each database must have. */
  readonly orders: Record<Owner, string[]> = { app: [], acme: [], globex: [] };
  readonly #withdrawn: string[] = [];

  private constructor(cluster: ClusterProcess) {
    this.cluster = cluster;
    this.keyFile = join(cluster.tempDir, "cluster.key");
    this.replicaDir = join(cluster.tempDir, "replica");
    writeFileSync(this.keyFile, clusterKey);
  }

  /** Returns nodes that don't run yet. */
  static async idle(): Promise<ProductionCluster> {
    return new ProductionCluster(await idleCluster(threeNodes, raftTimeouts("2s")));
  }

  static async running(): Promise<ProductionCluster> {
    const site = await ProductionCluster.idle();
    await site.populate();
    return site;
  }

  /** The usual flags, without those that form a cluster. */
  get flags(): readonly string[] {
    return ["-cluster-key", this.keyFile, "-replicate", `file://${this.replicaDir}`];
  }

  /** Starts nodes with the same flags each, as a deployment does. */
  async start(nodes: readonly MemberProcess[], ...more: readonly string[]): Promise<void> {
    const addresses = this.cluster.nodes.map(({ raftAddress }) => raftAddress).join(",");
    await Promise.all(
      nodes.map((node) => node.start([...this.flags, "-bootstrap-expect=3", "-join", addresses, ...more])),
    );
  }

  /** Starts the cluster, and returns when the replica has its databases and tokens. */
  async populate(...flags: readonly string[]): Promise<void> {
    await this.start(this.cluster.nodes, ...flags);
    for (const owner of owners) {
      if (owner !== "app") await this.send(`POST /databases/${owner}`);
      await this.createToken(owner);
      await this.write(owner, "CREATE TABLE orders(item)");
    }
    await this.replaceToken("acme");
    await this.placeOrders();
    await this.shipped();
  }

  call(node: MemberProcess, route: string, body?: unknown, secret: string = this.admin): Promise<Answer> {
    const [method = "", path = ""] = route.split(" ");
    const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json", connection: "close" };
    return ask(node, path, { method, headers, body: JSON.stringify(body) });
  }

  leader(): Promise<MemberProcess> {
    return eventually(async () => {
      for (const node of this.cluster.up)
        if ((await this.call(node, "GET /status?key=store.raft.state")).text.includes("Leader")) return node;
      throw new Error("no node leads");
    });
  }

  /** Sends a request to the leader, and expects a status of success. */
  async send(route: string, body?: unknown, secret?: string): Promise<string> {
    const { status, text } = await this.call(await this.leader(), route, body, secret);
    expect(status, `${route}: ${text}`).toBeLessThan(300);
    return text;
  }

  async write(owner: Owner, sql: string): Promise<void> {
    expect(await this.send("POST /db/execute", [sql], this.secrets[owner])).not.toContain('"error"');
  }

  async placeOrders(): Promise<void> {
    for (const owner of owners) {
      const item = crypto.randomUUID();
      await this.write(owner, `INSERT INTO orders VALUES('${item}')`);
      this.orders[owner].push(item);
    }
  }

  async createToken(owner: Owner): Promise<void> {
    const terms = { perms: ["query", "execute"], ...(owner === "app" ? {} : { db: owner }) };
    this.secrets[owner] = JSON.parse(await this.send(`POST /tokens/${owner}`, terms)).secret;
  }

  async replaceToken(owner: Owner): Promise<void> {
    await this.send(`DELETE /tokens/${owner}`);
    this.#withdrawn.push(this.secrets[owner]);
    await this.createToken(owner);
  }

  /** Runs commands of the page on a node's machine, and returns their output. Throws if one fails. */
  async shell(commands: string, node: MemberProcess = this.cluster.node(1)): Promise<string> {
    const local = commands
      .replaceAll("localhost:4001", node.httpAddress)
      .replace(/quolite sql (?!-p)/g, `quolite sql -p ${new URL(node.url).port} `)
      .replace(/host(\d):4002/g, (_, number) => this.cluster.node(Number(number)).raftAddress)
      .replaceAll("s3://backups/prod", `file://${this.replicaDir}`)
      .replace(/ data$/gm, ` ${node.dir}`);
    const program = commandFor("bun", "src/runtime/bun/main.ts").join(" ");
    const script = `quolite() { ${program} "$@"; }\n${adminFunction}${local}`;
    return (await promisify(execFile)("sh", ["-ec", script], { cwd: this.cluster.tempDir })).stdout;
  }

  /** Waits until the leader reports that the replica is up to date. A new cluster first waits for a minute. */
  async shipped(): Promise<void> {
    const status = async (): Promise<string> => this.send("GET /status?key=replication");
    await expect
      .poll(status, { timeout: 150_000, interval: 250 })
      .toMatch(/^(?!.*"(lacks_since|error)").*"shipping":true/);
  }

  /** Expects a restore with these flags to have exactly these rows. */
  async expectRestored(owner: Owner, items: readonly string[], flags: string): Promise<void> {
    const database = owner === "app" ? "" : `-d ${owner}`;
    await this.shell(`quolite restore ${flags} ${database} -force -o restored.sqlite s3://backups/prod`);
    const file = new DatabaseSync(join(this.cluster.tempDir, "restored.sqlite"));
    const found = file.prepare(allOrders).get()?.items;
    file.close();
    expect(found, owner).toBe(items.join());
  }

  /** Expects three voters that accept the right tokens, and old and new rows on each of them and in the replica. */
  async expectHealthy(restoreFlags = ""): Promise<void> {
    await this.placeOrders();
    for (const node of this.cluster.nodes) await eventually(() => this.#expectServing(node));
    await this.shipped();
    await this.shell(`quolite restore ${restoreFlags} -verify s3://backups/prod`);
    for (const owner of owners) await this.expectRestored(owner, this.orders[owner], restoreFlags);
  }

  async #expectServing(node: MemberProcess): Promise<void> {
    const read = (secret: string, more = ""): Promise<Answer> =>
      this.call(node, `POST /db/query?level=none${more}`, [allOrders], secret);
    expect((await ask(node, "/readyz")).status).toBe(200);
    expect((await this.call(node, "GET /status?key=store.nodes")).text.match(/"voter"/g)).toHaveLength(3);
    for (const owner of owners)
      expect((await read(this.secrets[owner])).text).toContain(`[["${this.orders[owner].join()}"]]`);
    for (const secret of this.#withdrawn) expect((await read(secret)).status).toBe(401);
    expect((await read(this.secrets.acme, "&db=globex")).status).toBeOneOf([401, 403]);
  }
}
