import { messageOf } from "../../base/mod.ts";
import { SerialQueue } from "../../base/streams/mod.ts";
import { NothingWritten } from "./outbox-disk.ts";
import { OutboxStore, type StoreOptions } from "./outbox-store.ts";

type Figures = "counts" | "bytes" | "problem" | "revision" | "lanes" | "fileOf" | "uncopied" | "rejected";

interface KeeperOptions extends StoreOptions {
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
  get current(): Pick<OutboxStore, Figures> | null {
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
    const store = new OutboxStore(this.#options);
    await store.open().catch((error) => {
      throw new NothingWritten(`the outbox can't be opened: ${messageOf(error)}`);
    });
    return store;
  }
}
