/**
 * Takes a rejected write off the device once an operator has retried or discarded it at the hub, or a clone has resent it. The hub records
 * that in the write's database, so the device reads it from its own copy, without any traffic. Nothing depends on this being timely,
 * because the hub never applies a resend of such a write.
 */
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { SettledWrite } from "../../sql/request/mod.ts";
import { laneOf } from "./file-names.ts";
import type { SenderOptions } from "./outbox-sender.ts";
import type { OutboxStore } from "./outbox-store.ts";
import type { RejectedName } from "./rejected-writes.ts";
import { originOf } from "./write-note.ts";

const intervalMs = 1_000;
const idleMs = 3_600_000;
/** So many files of rejected writes are looked up with one query. */
const filesMax = 50;

/** The guest's copy, as the watcher needs it. */
export interface FateSource {
  /** Changes with the copy. */
  version(): number;
  /** Returns the settled writes of the files with these secrets, each with that secret as its `file`. Null if the copy can't tell now. */
  settledWrites(target: OutboxTarget, secrets: readonly string[]): Promise<readonly SettledWrite[] | null>;
}

type WatcherOptions = Pick<SenderOptions, "keeper" | "conditions" | "stopping" | "log"> & { readonly copy: FateSource };
type RejectedFile = OutboxStore["rejected"]["files"][number];

export class FateWatcher {
  readonly #options: WatcherOptions;
  /** The state of the copy and the store at the last complete look. */
  #seen = "";

  constructor(options: WatcherOptions) {
    this.#options = options;
  }

  async run(timers: Timers): Promise<void> {
    const { keeper, conditions, stopping } = this.#options;
    while (!stopping.aborted) {
      await conditions.until(() => stopping.aborted || (keeper.current?.rejected.files.length ?? 0) > 0, idleMs);
      await delay(timers, intervalMs, stopping);
      if (!stopping.aborted) await this.look();
    }
  }

  async look(): Promise<void> {
    const { keeper, copy } = this.#options;
    const files = [...(keeper.current?.rejected.files ?? [])];
    const state = `${copy.version()} ${files.length} ${keeper.current?.counts.rejected}`;
    if (state === this.#seen) return;
    let isComplete = true;
    for (const lane of Map.groupBy(files, ({ name }) => laneOf(name.source.target)).values())
      for (let from = 0; from < lane.length; from += filesMax)
        if (!(await this.#lookUp(lane.slice(from, from + filesMax)).catch(() => false))) isComplete = false;
    if (isComplete) this.#seen = state;
  }

  /** Takes files of one lane, and returns whether the copy could tell. */
  async #lookUp(files: readonly RejectedFile[]): Promise<boolean> {
    const target = files.at(-1)?.name.source.target;
    const secrets = new Set(files.flatMap(({ origins }) => [...origins.keys()]));
    const settled = target === undefined ? [] : await this.#options.copy.settledWrites(target, [...secrets]);
    if (settled === null) return false;
    for (const { name, origins } of files) {
      const own = settled.filter(({ file, position }) => origins.get(file)?.has(position));
      if (own.length > 0) await this.#options.keeper.run((store) => this.#dismiss(store, name, own));
    }
    return true;
  }

  async #dismiss(store: OutboxStore, name: RejectedName, settled: readonly SettledWrite[]): Promise<void> {
    const fates = new Map(settled.map(({ file, position, settlement }) => [`${file} ${position}`, settlement]));
    const found = (await store.rejected.writesIn(name)).flatMap((write) => {
      const { secret, position } = originOf(write, null);
      const fate = fates.get(`${secret} ${position}`);
      return fate === undefined ? [] : { write, fate };
    });
    await store.dismiss(found.map(({ write }) => write));
    for (const [fate, all] of Map.groupBy(found, (one) => one.fate))
      this.#options.log(
        `${all.length} rejected writes have since been ${fate} at the hub, the first being ${all[0]?.write.id}`,
      );
  }
}
