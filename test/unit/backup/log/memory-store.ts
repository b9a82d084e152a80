import type { ObjectBody, ObjectStore, PutOptions, ReplicaPlace } from "../../../../src/core/backup/objects/mod.ts";

interface StoredObject {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly modifiedMs: number;
  readonly metadata?: PutOptions["metadata"];
}

/** The outcome of one call. "lost" means that it takes effect, but its response never arrives. */
export type CallOutcome = "answered" | "lost" | "refused";

/** A store in memory, with faults that the test decides. */
export class MemoryStore implements ObjectStore {
  readonly objects = new Map<string, StoredObject>();
  chargesRequests = false;
  readonly #nowMs: () => number;
  /** Called before each call. */
  next: (call: string) => CallOutcome | Promise<CallOutcome> = () => "answered";

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get place(): ReplicaPlace {
    const layout = {
      fileKey: (level: number, name: string) => `ltx/${level}/${name}`,
      ownKey: (name: string) => name,
    };
    return { store: this, layout, name: "memory" };
  }

  /** Returns the names in a directory. */
  names(dir: string): readonly string[] {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(dir));
    return keys.map((key) => key.slice(dir.length)).sort();
  }

  async put(key: string, body: ObjectBody, { ifAbsent, timeMs, metadata }: PutOptions): Promise<"stored" | "exists"> {
    const bytes = new Uint8Array(await new Response(body).arrayBuffer());
    return this.#call(`put ${key}`, () => {
      if (ifAbsent === true && this.objects.has(key)) return "exists";
      this.objects.set(key, { bytes, modifiedMs: timeMs ?? this.#nowMs(), metadata });
      return "stored";
    });
  }

  checkUpload(key: string): Promise<void> {
    return this.#call(`check ${key}`, () => undefined);
  }

  get(key: string, range: { readonly from: number; readonly to: number | null } | null) {
    return this.#call(`get ${key}`, () => {
      const object = this.objects.get(key);
      return object === undefined
        ? null
        : new Blob([object.bytes.slice(range?.from ?? 0, range?.to ?? undefined)]).stream();
    });
  }

  head(key: string) {
    return this.#call(`head ${key}`, () => {
      const object = this.objects.get(key);
      if (object === undefined) return null;
      const metadata = new Map(Object.entries(object.metadata ?? {}));
      return { key, sizeBytes: object.bytes.length, modifiedMs: object.modifiedMs, metadata };
    });
  }

  async *list(prefix: string) {
    const keys = await this.#call(`list ${prefix}`, () => [...this.objects.keys()].sort());
    for (const key of keys) {
      const object = this.objects.get(key);
      if (object === undefined || !key.startsWith(prefix) || key.slice(prefix.length).includes("/")) continue;
      yield { key, sizeBytes: object.bytes.length, modifiedMs: object.modifiedMs };
    }
  }

  async hasDir(dir: string): Promise<boolean> {
    return [...this.objects.keys()].some((key) => key.startsWith(`${dir}/`));
  }

  remove(keys: readonly string[]): Promise<void> {
    return this.#call(`remove ${keys.length}`, () => {
      for (const key of keys) this.objects.delete(key);
    });
  }

  async #call<T>(name: string, run: () => T): Promise<T> {
    const end = await this.next(name);
    if (end === "refused") throw new Error("the store is busy");
    const result = run();
    if (end === "lost") throw new Error("no answer");
    return result;
  }
}
