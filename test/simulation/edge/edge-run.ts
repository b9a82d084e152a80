/**
 * The life of a cluster on slow links. Other runs overlap many faults, so they can't say how many bytes or seconds anything should take.
 * This one goes through episodes one at a time, in an order and on links that the seed chooses. Its data is random, and can't be compressed.
 */
import { sampleBytes } from "../../../src/core/peers/transport/link-gauge.ts";
import type { Rng } from "../../support/rng.ts";
import type { Inspector } from "../checks/inspector.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import type { Simulation } from "../harness/simulation.ts";
import { textOf } from "../sql/cluster.ts";
import { check, checkBounds, checkBytes, checkCheckpoint, checkTransfer } from "./edge-checks.ts";
import { EdgeCluster } from "./edge-cluster.ts";
import { drawEdgeOptions } from "./edge-options.ts";
import { failCard, startChecked } from "./failing-card.ts";

/** A row fills one page. */
const rowBytes = 4096;
const blobBytes = 4000;
const churnRows = 60;
const episodesPerRun = 4;
const runMsMax = 7_200_000;
const schema = ["CREATE TABLE t (id INTEGER PRIMARY KEY, a)", "CREATE TABLE notes (a)"];
const rowEnds = "SELECT group_concat(hex(substr(a, -4))) FROM t";
const rewrite = (rows: number): string => `UPDATE t SET a = randomblob(${blobBytes}) WHERE id <= ${rows}`;

export class EdgeRun {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #inspector: Inspector;
  readonly #cluster: EdgeCluster;
  readonly #rows: number;
  readonly #databaseBytes: number;
  /** Number of followers that get an entry over a slow link. */
  readonly #slowFollowers: number;
  /** The first entry of the last load or large write, which changed every page, or 0. */
  #rewriteIndex = 0;

  constructor(sim: Simulation, inspector: Inspector) {
    this.#sim = sim;
    this.#rng = sim.rng("edge");
    this.#inspector = inspector;
    const options = drawEdgeOptions(this.#rng);
    sim.line("sim", `seed ${sim.seed}: ${JSON.stringify(options)}`);
    this.#cluster = new EdgeCluster(sim, inspector, options);
    this.#rows = this.#rng.within(500, 1100);
    this.#databaseBytes = this.#rows * rowBytes;
    this.#slowFollowers = options.isSpread ? 2 : 1;
  }

  get operations(): number {
    return this.#cluster.requests;
  }

  get entries(): number {
    return this.#cluster.safety.commitIndex;
  }

  async live(): Promise<void> {
    check(await this.#sim.play(() => this.#play(), runMsMax), "every episode ends", `not after ${runMsMax} ms`);
  }

  close(): void {
    this.#cluster.close();
  }

  async #play(): Promise<void> {
    await this.#setUp();
    await this.#join();
    const episodes = {
      "large write": () => this.#writeMuch(),
      "forwarded request": () => this.#forwardRequest(),
      "forwarded response": () => this.#forwardResponse(),
      "forwarded load": () => this.#load(),
      "NAT forgets": () => this.#forgetConnections(),
      ...(this.#cluster.options.isSpread
        ? { failover: () => this.#failOver() }
        : {
            "absent member": () => this.#stayAway(),
            "death during a copy": () => this.#dieDuringCopy(),
            "copy outrun by writes": () => this.#outrunCopy(),
          }),
    };
    for (const [name, play] of this.#rng.shuffled(Object.entries(episodes)).slice(0, episodesPerRun)) {
      this.#sim.line("sim", `episode: ${name}`);
      await play();
      await this.#compare();
      this.#sim.coverage.hit(`slow link: ${name}`);
    }
    if (this.#cluster.options.device !== "voter") await this.#failCards();
  }

  /** Comes last, because Raft's properties can't be checked afterwards. */
  async #failCards(): Promise<void> {
    const cluster = this.#cluster;
    const { device, leader, hubs } = cluster;
    const rng = this.#rng;
    this.#sim.line("sim", "episode: failing cards");
    cluster.distrustDisks();
    for (const node of rng.shuffled([device, device, hubs.length === 1 ? leader : device])) {
      const image = node.disk.clone();
      for (let left = 10; left > 0; left--) await cluster.post(leader, "/db/execute", [rewrite(rng.within(1, 4))]);
      await this.#sim.sleep(rng.wait(3000));
      if (rng.chance(0.4)) await node.request({ method: "POST", target: "/snapshot", waitMsMax: 60_000 });
      failCard(this.#sim, rng, node);
      if (node === device) device.start();
      else startChecked(node, image, this.#inspector.hasher);
      await cluster.until("a replica ends up equal to its hub", async () => {
        await this.#sim.sleep(2000);
        const rows = await this.#rowsOf(device);
        return rows !== null && rows === (await this.#rowsOf(leader));
      });
    }
  }

  /** Returns null if the node can't serve them now. */
  async #rowsOf(node: SimulatedNode): Promise<string | null> {
    const target = `/db/query?level=none&q=${encodeURIComponent(rowEnds)}`;
    const text = textOf(await node.request({ method: "GET", target, waitMsMax: 60_000 }));
    check(!text.includes("no such table"), "an empty database is never served as the copy", node.name);
    return text.includes('"values"') ? text : null;
  }

  async #setUp(): Promise<void> {
    const cluster = this.#cluster;
    for (const hub of cluster.hubs) {
      hub.start();
      await cluster.converged();
    }
    for (const sql of schema) await cluster.write(sql);
    await cluster.write(`WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${this.#rows})
      INSERT INTO t SELECT i, randomblob(${blobBytes}) FROM s`);
    await cluster.post(cluster.leader, "/snapshot", []);
    await cluster.converged();
  }

  async #join(): Promise<void> {
    const cluster = this.#cluster;
    const { device, options } = cluster;
    const startMs = this.#sim.nowMs;
    const isMember = (): boolean => cluster.safety.membersOf(device.name).some(({ id }) => id === device.name);
    let tookMs = 0;
    await checkTransfer(cluster, this.#databaseBytes, () =>
      this.#whileWriting(async () => {
        device.start();
        await cluster.until("the device joins", isMember);
        tookMs = this.#sim.nowMs - startMs;
      }),
    );
    // Handshakes and slow starts take this many round trips, however small the database is.
    const setupMs = 1000 + 25 * 2 * options.down.latencyMs;
    const neededMs = this.#databaseBytes / options.down.bytesPerMs;
    const result = `the join took ${Math.round(tookMs)} ms, and the link needs ${Math.round(neededMs)} ms`;
    this.#sim.line("sim", result);
    check(tookMs <= 1.25 * neededMs + setupMs, "a join takes little longer than the link needs", result);
  }

  #writeMuch(): Promise<void> {
    this.#rewriteIndex = this.#cluster.safety.lastIndexOf(this.#cluster.leader.name) + 1;
    return checkTransfer(this.#cluster, this.#slowFollowers * this.#databaseBytes, () =>
      this.#cluster.write(rewrite(this.#rows)),
    );
  }

  #forwardRequest(): Promise<void> {
    const cluster = this.#cluster;
    const text = this.#randomHex(this.#databaseBytes / 4);
    return checkTransfer(cluster, text.length, () =>
      cluster.post(cluster.follower, "/db/execute?timeout=20s", [["INSERT INTO notes VALUES (length(?))", text]]),
    );
  }

  #forwardResponse(): Promise<void> {
    const cluster = this.#cluster;
    const rows = this.#rng.within(100, 300);
    return checkTransfer(cluster, 2 * rows * rowBytes, () =>
      cluster.post(cluster.follower, "/db/query?timeout=10s", [`SELECT hex(a) FROM t LIMIT ${rows}`]),
    );
  }

  #load(): Promise<void> {
    const cluster = this.#cluster;
    const rows = Array.from(
      { length: this.#rows },
      () => `INSERT INTO t (a) VALUES (x'${this.#randomHex(blobBytes)}')`,
    );
    const file = this.#inspector.make(rowBytes, [...schema, ...rows]);
    // More than one message's worth. A follower can't store these before it has the file, so it gets them twice.
    const laterRows = 270;
    const neededBytes = file.length + this.#slowFollowers * (file.length + 2 * laterRows * rowBytes);
    return checkTransfer(cluster, neededBytes, async () => {
      const lastIndex = (): number => cluster.safety.lastIndexOf(cluster.leader.name);
      this.#rewriteIndex = lastIndex() + 1;
      const logged = cluster.until("the load is logged", () => lastIndex() >= this.#rewriteIndex);
      await Promise.all([
        cluster.post(cluster.follower, "/db/load?timeout=20s", file),
        logged.then(() => cluster.write(rewrite(laterRows))),
      ]);
    });
  }

  /** What was in flight is lost, so it may be sent once more. */
  async #forgetConnections(): Promise<void> {
    const cluster = this.#cluster;
    const { follower, network } = cluster;
    const writes = 8;
    const rows = 25;
    await checkBytes(cluster, (1 + this.#slowFollowers) * writes * rows * rowBytes, async () => {
      const forgetsAt = this.#rng.below(writes);
      for (let nth = 0; nth < writes; nth++) {
        if (nth === forgetsAt) network.forgetConnections(follower.name);
        await cluster.write(rewrite(rows));
      }
    });
    await this.#outwaitDeadConnections();
  }

  async #failOver(): Promise<void> {
    const cluster = this.#cluster;
    const { leader, safety } = cluster;
    const { commitIndex } = safety;
    const startMs = this.#sim.nowMs;
    leader.powerOff();
    await cluster.until("distant voters elect a leader", () => safety.commitIndex > commitIndex);
    const tookMs = Math.round(this.#sim.nowMs - startMs);
    this.#sim.line("sim", `the failover took ${tookMs} ms`);
    check(tookMs <= 30_000, "distant voters elect a leader", `only after ${tookMs} ms`);
    leader.start();
    await this.#outwaitDeadConnections();
  }

  async #stayAway(): Promise<void> {
    const cluster = this.#cluster;
    cluster.device.powerOff();
    await checkBounds(cluster, this.#databaseBytes, 0, () => this.#churn());
    await this.#return(churnRows * rowBytes);
  }

  async #dieDuringCopy(): Promise<void> {
    const cluster = this.#cluster;
    await this.#beginCopy();
    if (this.#rng.chance(0.5)) cluster.device.kill();
    else cluster.device.powerOff();
    await this.#sim.sleep(45_000);
    await cluster.write(rewrite(churnRows));
    await checkCheckpoint(cluster);
    await checkBounds(cluster, this.#databaseBytes, 0, () => this.#churn());
    await this.#return(this.#databaseBytes);
  }

  async #outrunCopy(): Promise<void> {
    const cluster = this.#cluster;
    await this.#beginCopy();
    await checkBounds(cluster, this.#databaseBytes, this.#databaseBytes, () => this.#churn());
    await this.#outwaitDeadConnections();
  }

  /** Lets the device miss a change of every page, and returns in the middle of its download. */
  async #beginCopy(): Promise<void> {
    const cluster = this.#cluster;
    cluster.device.kill();
    await this.#sim.sleep(2000);
    await cluster.write(rewrite(this.#rows));
    await cluster.post(cluster.leader, "/snapshot", []);
    const { sentBytes } = cluster;
    cluster.device.start();
    await cluster.until("the copy begins", () => cluster.sentBytes > sentBytes + this.#databaseBytes / 4);
  }

  /** Restarts the device, which needs only the pages that differ from its last checkpoint. */
  async #return(changedBytes: number): Promise<void> {
    const cluster = this.#cluster;
    const { name } = cluster.device;
    const predatesRewrite = (cluster.checkpointIndexes.get(name) ?? 0) < this.#rewriteIndex;
    const differingBytes = predatesRewrite ? this.#databaseBytes : changedBytes + (cluster.logBytes.get(name) ?? 0);
    // The new connection measures the link before it carries pages.
    const neededBytes = sampleBytes + differingBytes;
    await checkBytes(cluster, neededBytes, async () => cluster.device.start());
    await this.#outwaitDeadConnections();
  }

  /** Writes many times what the log may hold, without growing the database. */
  async #churn(): Promise<void> {
    for (let left = 60; left > 0; left--) {
      await this.#cluster.write(rewrite(churnRows));
      await this.#sim.sleep(500);
    }
  }

  async #whileWriting(work: () => Promise<void>): Promise<void> {
    const over = work().then(() => true);
    while (!(await Promise.race([over, this.#sim.sleep(1000)])))
      await this.#cluster.write("INSERT INTO notes VALUES (1)");
  }

  /** Lets the nodes notice all connections that a fault has killed, so that the next episode is not blamed for them. */
  async #outwaitDeadConnections(): Promise<void> {
    await this.#cluster.converged();
    await this.#sim.sleep(60_000);
  }

  async #compare(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.converged();
    const queries = [rowEnds, "SELECT count(*) FROM notes"];
    const answers = await Promise.all(cluster.nodes.map((node) => cluster.post(node, "/db/query?level=none", queries)));
    check(new Set(answers).size === 1, "all nodes have the same database", "their rows differ");
  }

  #randomHex(bytes: number): string {
    return Buffer.from(new Uint8Array(bytes).map(() => this.#rng.below(256))).toString("hex");
  }
}
