/** A hub and its guests in this process. The guests reach the hub through a link that a test can measure, slow down or cut. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import type { Database } from "../../src/core/client/mod.ts";
import { adminToken, clusterKey } from "./cluster-key.ts";
import { freePort } from "./free-port.ts";
import { SlowLink } from "./slow-link.ts";
import { open } from "./this-runtime.ts";

export const allRows = "SELECT group_concat(x, ' ') AS xs FROM t";
export const rowsOf = async (db: Database): Promise<unknown> => (await db.query(allRows))[0]?.xs;
export const shows = (db: Database, rows: string): Promise<void> =>
  expect.poll(() => rowsOf(db), { timeout: 30_000 }).toBe(rows);
export const reports = (db: Database, problem: string): Promise<void> =>
  expect.poll(async () => (await db.copyStatus()).problem).toContain(problem);
export const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

export class EmbeddedFleet {
  readonly link: SlowLink = new SlowLink();
  /** The log of all nodes. */
  readonly lines: string[] = [];
  readonly #root = mkdtempSync(join(tmpdir(), "quolite-"));
  readonly #opened: Database[] = [];
  #hubPort = 0;
  hubUrl = "";

  /** Starts a hub whose table `t` has the row `old`, with the token `till`. Everything ends with the test. */
  static async start(hubOptions: object = {}, opener = open): Promise<{ fleet: EmbeddedFleet; hub: Database }> {
    const fleet = new EmbeddedFleet();
    onTestFinished(() => fleet.#close());
    fleet.#hubPort = await freePort();
    fleet.hubUrl = `ws://${await fleet.link.addressOf(fleet.#hubPort, "outside")}`;
    fleet.write("key", clusterKey);
    const hub = await fleet.hub("hub", hubOptions, opener);
    await hub.exec("CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    await fleet.token(hub, "till");
    return { fleet, hub };
  }

  path(name: string): string {
    return join(this.#root, name);
  }

  /** Returns the file's path. */
  write(name: string, content: string): string {
    writeFileSync(this.path(name), content, { mode: 0o600 });
    return this.path(name);
  }

  /** Takes an image of a data directory. */
  copy(from: string, to: string): void {
    cpSync(this.path(from), this.path(to), { recursive: true, filter: (path) => !/lock$|spare-|reserve/.test(path) });
  }

  /** Returns the path of a file with the new token. */
  async token(hub: Database, name: string, terms: object = {}): Promise<string> {
    const token = await hub.tokens.create(name, { perms: ["replicate", "query", "execute"], ...terms });
    return this.write(`${name}.token`, JSON.stringify(token));
  }

  async node(dir: string, options: object = {}, opener = open): Promise<Database> {
    const log = (line: string): void => void this.lines.push(`${dir} ${line}`);
    const db = await opener({ dir: this.path(dir), raftLogSegment: 1_048_576, log, ...options });
    this.#opened.push(db);
    return db;
  }

  hub(dir: string, options: object = {}, opener = open): Promise<Database> {
    const httpAddr = `127.0.0.1:${this.#hubPort}`;
    return this.node(dir, { nodeId: "hub", clusterKey: this.path("key"), httpAddr, ...options }, opener);
  }

  guest(dir: string, options: object = {}, opener = open): Promise<Database> {
    return this.node(dir, { hub: this.hubUrl, hubToken: this.path("till.token"), level: "none", ...options }, opener);
  }

  async #close(): Promise<void> {
    await Promise.all(this.#opened.map((db) => db.close()));
    this.link.close();
    rmSync(this.#root, { recursive: true });
  }
}

/** Makes a request that must succeed, as the hub's administrator. It is a GET unless it has a body. */
export async function administer(hub: Database, path: string, body?: string | Blob, method = "POST"): Promise<Blob> {
  const headers = { Authorization: `Bearer ${adminToken}` };
  const response = await hub.fetch(path, { headers, ...(body !== undefined && { method, body }) });
  expect(response.ok ? "" : `${response.status} ${await response.text()}`).toBe("");
  return response.blob();
}
