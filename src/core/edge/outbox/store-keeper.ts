import { messageOf } from "../../base/mod.ts";
import { SerialQueue } from "../../base/streams/mod.ts";
import type { Entropy } from "../../ports/mod.ts";
import { NothingWritten, type OutboxDisk } from "./outbox-disk.ts";
import { OutboxStore } from "./outbox-store.ts";

interface KeeperOptions {
  readonly disk: OutboxDisk;
  readonly entropy: Entropy;
  log(text: string): void;
  /** Called after each operation. */
  changed(): void;
}

/** Runs one operation on the store at a time. It opens the store with the first one, and again after a failure, as a new process would. */
export class StoreKeeper {
  readonly #options: KeeperOptions;
  #store: OutboxStore | null = null;
  readonly #operations = new SerialQueue();
  #isClosed = false;

  constructor(options: KeeperOptions) {
    this.#options = options;
  }

  /** Null unless it is open. Only its figures may be read outside of an operation. */
  get current(): Pick<OutboxStore, "counts" | "bytes" | "lanes" | "fileOf"> | null {
    return this.#store;
  }

  run<T>(operation: (store: OutboxStore) => T | Promise<T>): Promise<T> {
    return this.#operations.run(() => this.#run(operation));
  }

  /** Resolves when the earlier operations have ended. Later ones fail. */
  close(): Promise<void> {
    return this.#operations.run(async () => {
      this.#isClosed = true;
      await this.#store?.close().catch((error) => this.#options.log(`failed to remove a file: ${messageOf(error)}`));
    });
  }

  async #run<T>(operation: (store: OutboxStore) => T | Promise<T>): Promise<T> {
    if (this.#isClosed) throw new NothingWritten("the node is stopping");
    try {
      this.#store ??= await this.#open();
      return await operation(this.#store);
    } catch (error) {
      if (!(error instanceof NothingWritten)) this.#store = null;
      throw error;
    } finally {
      this.#options.changed();
    }
  }

  async #open(): Promise<OutboxStore> {
    const { disk, entropy, log } = this.#options;
    const store = new OutboxStore(disk, entropy);
    await store.open(log).catch((error) => {
      throw new NothingWritten(`the outbox can't be opened: ${messageOf(error)}`);
    });
    return store;
  }
}
