import { hashForOutbox } from "../auth/mod.ts";
import { dataPaths, done, failed, type Hasher, type Outcome } from "../base/mod.ts";
import type { HubNetwork } from "../edge/device/mod.ts";
import { CopyReads, LostWrites } from "../edge/marks/mod.ts";
import type { Outbox } from "../edge/outbox/mod.ts";
import type { OutboxTarget } from "../peers/wire/mod.ts";
import { type AsyncFiles, ThreadFiles } from "../ports/mod.ts";
import { type OutboxCall, type OutboxReply, oneDatabaseRefusals } from "../service/mod.ts";
import { noSuchDatabase, type SettledWrite } from "../sql/request/mod.ts";
import { refusal, type TextReply, unavailable } from "../sql/results/mod.ts";
import { GuestView } from "./guest-view.ts";
import type { Built, NodeBase } from "./node-stages.ts";

/** A till adds a write every few minutes, and should not wait for a thread to start each time. */
const threadIdleMs = 3_600_000;
const noTarget = unavailable("this guest has to reach its hub first, to learn which database its writes are for");
const mayBeLost = refusal(
  "CONFLICT",
  "the write with this idempotency key was applied, but the hub has since lost writes: check whether it is there, and if not, add it under a new key",
);

/** Connects an outbox to the rest of a guest. A guest that has never used its outbox starts no thread for it. */
export class GuestOutbox {
  readonly #base: NodeBase;
  readonly #built: Built;
  readonly #network: HubNetwork;
  readonly #hasher: Hasher;
  readonly #files: AsyncFiles;
  readonly #reads: CopyReads;
  readonly #losses: LostWrites;
  readonly #view: GuestView;
  #outbox: Promise<Outbox> | null = null;

  constructor(base: NodeBase, built: Built, network: HubNetwork, hasher: Hasher) {
    const { config, ports, log, life } = base;
    const { host, services } = built;
    this.#base = base;
    this.#built = built;
    this.#network = network;
    this.#hasher = hasher;
    this.#files = new ThreadFiles(ports, threadIdleMs).files;
    this.#reads = new CopyReads(services.local, base.service);
    this.#losses = new LostWrites({
      host,
      reads: this.#reads,
      dataDir: config.dataDir,
      ports,
      files: this.#files,
      locate: (target) => this.#locate(target),
      log: (text) => log.log("outbox", text),
      failed: life.breakOff,
    });
    host.copy.lossProblem = () => this.#losses.problem;
    const hasFiles = ports.files.list(this.#dir).length > 0;
    this.#view = new GuestView(base, built, this.#reads, hasFiles);
    if (hasFiles) this.#open().catch(life.breakOff);
  }

  async outbox(call: OutboxCall): Promise<OutboxReply> {
    const reply = await this.#view.serve(call, await this.#open());
    // A program that replays its journal after a rollback must not take its lost writes for applied ones.
    return reply.type === "done" && reply.isApplied === true && this.#losses.problem !== null ? mayBeLost : reply;
  }

  ready(): Promise<void> {
    return this.#view.ready();
  }

  async close(): Promise<void> {
    await this.#view.close();
    await Promise.all([this.#losses.close(), (await this.#outbox)?.close()]);
  }

  get #dir(): string {
    return dataPaths.pathOf(this.#base.config.dataDir, "outbox");
  }

  #open(): Promise<Outbox> {
    this.#outbox ??= this.#create();
    return this.#outbox;
  }

  async #create(): Promise<Outbox> {
    const { Outbox } = await import("../edge/outbox/mod.ts");
    const { ports, log, life } = this.#base;
    const { host } = this.#built;
    const outbox: Outbox = new Outbox({
      dir: this.#dir,
      files: this.#files,
      ports,
      hasher: this.#hasher,
      log,
      stopping: life.stopping,
      link: {
        route: () => this.#network.route,
        problem: () => host.copy.problem,
        isMisfit: () => host.copy.misfit !== null,
        locate: (target) => this.#locate(target),
      },
      losses: this.#losses,
      keepsSettled: this.#view.isVisible,
      changed: () => this.#view.changed(outbox),
      copy: {
        version: () => host.node.commitIndex,
        settledWrites: (target, secrets) => this.#settledWrites(target, secrets),
      },
      targetOf: (database) => this.#targetOf(database),
      failed: life.breakOff,
    });
    host.cluster.watch(() => outbox.linkChanged());
    return outbox;
  }

  async #targetOf(name: string | undefined): Promise<Outcome<OutboxTarget, TextReply>> {
    const { host, services } = this.#built;
    const { scope, misfit } = host.copy;
    if (misfit !== null) return failed(unavailable(misfit));
    if (scope.type === "one-database") {
      if (name !== undefined) return failed(refusal("UNSUPPORTED", oneDatabaseRefusals.namedDatabase));
      return scope.database === null ? failed(noTarget) : done({ type: "own", identity: scope.database });
    }
    if (host.node.commitIndex === 0 && !host.copy.isLost) return failed(noTarget);
    if (name === undefined) return done({ type: "default" });
    const identity = host.copy.isReadable ? await services.identities.findHere(name, "none") : undefined;
    if (identity === undefined)
      return failed(unavailable(`this guest's copy can't tell now which database is called ${name}`));
    return identity === null ? failed(noSuchDatabase(name)) : done({ type: "named", name, identity });
  }

  async #settledWrites(target: OutboxTarget, secrets: readonly string[]): Promise<readonly SettledWrite[] | null> {
    const { host } = this.#built;
    if (!host.isOpen || !host.copy.isReadable) return null;
    const located = await this.#locate(target);
    const choice = located.type === "named" ? { database: located.name } : {};
    const secretOf = new Map(secrets.map((secret) => [hashForOutbox("file", secret), secret]));
    const found = await this.#reads.settledWrites([...secretOf.keys()], choice);
    if (!found.ok) return null;
    return found.value.map((write) => ({ ...write, file: secretOf.get(write.file) ?? "" }));
  }

  async #locate(target: OutboxTarget): Promise<OutboxTarget> {
    const { host, services } = this.#built;
    if (target.type !== "named" || target.identity === 0 || !host.isOpen || !host.copy.isReadable) return target;
    return { ...target, name: (await services.identities.nameHere(target)) ?? target.name };
  }
}
