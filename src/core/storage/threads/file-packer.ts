import type { LtxHeader } from "../ltx/mod.ts";
import type { ToBackground } from "../work/mod.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** The main thread's proxy for encoding LTX files (Litestream's format) in the background thread. */
export class FilePacker {
  readonly #toBackground: (message: ToBackground, transfer?: readonly ArrayBuffer[]) => void;
  readonly #waiting = new Map<number, (bytes: Bytes) => void>();
  #lastId = 0;

  constructor(toBackground: (message: ToBackground, transfer?: readonly ArrayBuffer[]) => void) {
    this.#toBackground = toBackground;
  }

  /** Starts a file. Each method resolves with the file's next bytes; await it before the next call. `pages` is transferred. */
  begin(header: LtxHeader) {
    const id = ++this.#lastId;
    const ask = (message: ToBackground, transfer?: readonly ArrayBuffer[]): Promise<Bytes> =>
      new Promise((resolve) => {
        this.#waiting.set(id, resolve);
        this.#toBackground(message, transfer);
      });
    return {
      begin: () => ask({ type: "pack-begin", id, header }),
      add: (pgnos: Uint32Array<ArrayBuffer>, pages: Bytes) =>
        ask({ type: "pack-pages", id, pgnos, pages }, [pages.buffer]),
      end: () => ask({ type: "pack-end", id }),
      drop: () => {
        this.#waiting.delete(id);
        this.#toBackground({ type: "pack-drop", id });
      },
    };
  }

  /** Handles a reply from the background thread. */
  packed(id: number, bytes: Bytes): void {
    const resolve = this.#waiting.get(id);
    this.#waiting.delete(id);
    resolve?.(bytes);
  }
}
