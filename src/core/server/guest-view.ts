import { done, failed, type Outcome } from "../base/mod.ts";
import type { CopyReads } from "../edge/marks/mod.ts";
import type { Outbox } from "../edge/outbox/mod.ts";
import { compileWarning, PendingView, type ViewedFile } from "../edge/view/mod.ts";
import type { OutboxTarget } from "../peers/wire/mod.ts";
import { unlessAborted } from "../ports/mod.ts";
import type { OutboxCall, OutboxReply } from "../service/mod.ts";
import { refusal, unavailable } from "../sql/results/mod.ts";
import type { Built, NodeBase } from "./node-stages.ts";

/** The outbox keeps this much free itself. */
const freeBytesMin = 2 * 1024 * 1024;

const notShown = refusal(
  "UNSUPPORTED",
  "with -outbox-visible, the outbox takes only writes for the default database: give the device a token with db, or turn that option off",
);
const noRoom = unavailable("the outbox can't store this: the disk has no room to show more pending writes");

type AddCall = Extract<OutboxCall, { type: "add" }>;

/** Tries the writes of a guest's outbox on its copy: `add` warns of those that fail, and with `-outbox-visible` reads see the others. */
export class GuestView {
  readonly #base: NodeBase;
  readonly #built: Built;
  readonly #view: PendingView | null = null;
  /** `unused`: no outbox has been opened, and none has left files. */
  #outbox: Outbox | "opening" | "unused";

  constructor(base: NodeBase, built: Built, reads: CopyReads, hasFiles: boolean) {
    const { config, ports, log, life } = base;
    const { host, services } = built;
    this.#base = base;
    this.#built = built;
    this.#outbox = hasFiles ? "opening" : "unused";
    if (config.hub?.showsOutbox !== true) return;
    this.#view = new PendingView({
      host,
      local: services.local,
      reads,
      dataDir: config.dataDir,
      ports,
      files: () => this.#files(),
      read: async (secret, from) => {
        const read = this.#keeper?.run((store) =>
          store.uncopied.find(({ source }) => source.secret === secret)?.readFrom(from),
        );
        return (await read) ?? [];
      },
      release: async (secret, count) => this.#keeper?.run((store) => store.copied(secret, count)),
      log: (text) => log.log("outbox", text),
      failed: life.breakOff,
    });
    host.store.overlays = this.#view;
    this.#view.outboxChanged();
  }

  /** Whether reads see pending writes, so that the outbox has to keep them until the copy has them. */
  get isVisible(): boolean {
    return this.#view !== null;
  }

  /** Call after each operation on the outbox's store. */
  changed(outbox: Outbox): void {
    this.#outbox = outbox;
    this.#view?.outboxChanged();
  }

  /** Resolves once reads need not wait for the writes of earlier processes. */
  async ready(): Promise<void> {
    if (this.#view !== null) await unlessAborted(this.#base.life.stopping, this.#view.shown()).catch(() => undefined);
  }

  /** Passes a call to the outbox. One that makes writes pending returns once reads see them. */
  async serve(call: OutboxCall, outbox: Outbox): Promise<OutboxReply> {
    if (call.type === "add")
      return this.#view === null ? this.#add(call, outbox) : this.#show(call, outbox, this.#view);
    const reply = await outbox.serve(call);
    if (call.type === "resend" || call.type === "replace") await this.#view?.shown();
    return reply;
  }

  async close(): Promise<void> {
    await this.#view?.close();
  }

  async #add(call: AddCall, outbox: Outbox): Promise<OutboxReply> {
    const { host, services } = this.#built;
    const mayCompile = host.isOpen && host.copy.isReadable;
    const compiling = mayCompile ? compileWarning(services.local, call.body, call.database) : null;
    const [reply, warning] = await Promise.all([outbox.serve(call), compiling]);
    return withWarning(reply, () => warning);
  }

  async #show(call: AddCall, outbox: Outbox, view: PendingView): Promise<OutboxReply> {
    const { space, copy } = this.#built.host;
    if (call.database !== undefined && copy.scope.type === "all-databases") return notShown;
    const { sizeBytes } = view;
    if (sizeBytes > 0 && (space.measure()?.freeBytes ?? Infinity) < freeBytesMin + sizeBytes) return noRoom;
    const reply = await outbox.serve(call);
    if (reply.type === "done") await view.shown();
    return withWarning(reply, (id) => view.warningFor(id));
  }

  get #keeper(): Outbox["keeper"] | null {
    return typeof this.#outbox === "string" ? null : this.#outbox.keeper;
  }

  #files(): Outcome<readonly ViewedFile[]> | "opening" {
    if (typeof this.#outbox === "string") return this.#outbox === "unused" ? done([]) : "opening";
    const store = this.#outbox.keeper.current;
    if (store === null) return failed("the outbox can't be opened");
    return done(store.uncopied.filter(({ source }) => this.#isShown(source.target)));
  }

  /** Writes for any other database are held, or go to a named one. */
  #isShown(target: OutboxTarget): boolean {
    const { scope } = this.#built.host.copy;
    if (scope.type === "all-databases") return target.type === "default";
    return target.type === "own" && target.identity === scope.database;
  }
}

function withWarning(reply: OutboxReply, warningFor: (id: string) => string | null): OutboxReply {
  if (reply.type !== "done" || !("id" in reply.value)) return reply;
  const warning = warningFor(reply.value.id);
  return warning === null ? reply : { ...reply, value: { ...reply.value, warning } };
}
