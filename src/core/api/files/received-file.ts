import { freeBytes } from "../../base/mod.ts";
import { FileError, type FileHandle, isDiskFull } from "../../ports/mod.ts";
import type { FileBytes } from "../../tabular/reading/mod.ts";
import { invalidBodyResponse, type RouteContext, textError, type Unpacked } from "../http/mod.ts";
import { ImportAbort, type ImportBudget } from "./import-budget.ts";

/** Free disk space needed per byte of a file, because its rows are written to the log, a staging table and the target table. */
const spacePerByte = 3;
const roomCheckBytes = 1024 * 1024;
const noSpace = textError(507, "the disk has no room for this file");

/** An upload in a temporary file. Format and type detection need to see all lines before the first row is stored. */
export class ReceivedFile implements FileBytes {
  readonly #context: RouteContext;
  #handle: FileHandle | null = null;
  #checkedBytes = 0;
  /** Reused for all reads, to avoid allocations. */
  #piece = new Uint8Array(0);
  length = 0;

  constructor(context: RouteContext) {
    this.#context = context;
  }

  /** Reads a body to its end. Throws an `ImportAbort` if that fails. */
  async receive({ body, isDamaged }: Unpacked, budget: ImportBudget): Promise<void> {
    const { bodyMemory, config } = this.#context;
    const reader = body.getReader();
    try {
      for (;;) {
        const next = await bodyMemory.withTimeout(reader.read()).catch(() => (isDamaged() ? "damaged" : "aborted"));
        if (typeof next === "string") throw new ImportAbort(invalidBodyResponse(next, config));
        if (next.done) return;
        this.#append(next.value);
        freeBytes(next.value);
        await budget.pause();
      }
    } catch (error) {
      reader.cancel().catch(() => undefined);
      if (!(error instanceof FileError)) throw error;
      const other = textError(503, `failed to store the uploaded file: ${error.code}`);
      throw new ImportAbort(isDiskFull(error) ? noSpace : other);
    }
  }

  #append(chunk: Uint8Array): void {
    const { temporaryFiles } = this.#context.config;
    if (this.length - this.#checkedBytes >= roomCheckBytes) {
      if (this.length * spacePerByte > temporaryFiles.freeBytes()) throw new ImportAbort(noSpace);
      this.#checkedBytes = this.length;
    }
    this.#handle ??= temporaryFiles.open();
    this.#handle.writeAt(chunk, this.length);
    this.length += chunk.length;
  }

  subarray(from: number, to: number): Uint8Array {
    const length = Math.min(to, this.length) - from;
    if (length > this.#piece.length) this.#piece = new Uint8Array(length);
    const bytes = this.#piece.subarray(0, length);
    this.#handle?.readAt(bytes, from);
    return bytes;
  }

  close(): void {
    this.#handle?.close();
  }
}
