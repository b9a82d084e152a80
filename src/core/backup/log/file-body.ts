import type { Snapshot } from "../../service/mod.ts";
import type { LtxHeader } from "../../storage/ltx/mod.ts";
import type { PageSet } from "./page-set.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** Encodes LTX files in another thread. */
export interface FilePacker {
  begin(header: LtxHeader): PackedFile;
}

/** A file that is being encoded. Each call waits for the previous one. */
interface PackedFile {
  /** Returns the first bytes. */
  begin(): Promise<Bytes>;
  /** Adds pages in ascending order. Returns the file's next bytes. */
  add(pgnos: Uint32Array<ArrayBuffer>, pages: Bytes): Promise<Bytes>;
  /** Returns the last bytes. */
  end(): Promise<Bytes>;
  /** Abandons the file. */
  drop(): void;
}

/** Bytes of pages that are read and packed at once. */
const batchBytes = 256 * 1024;

interface FileBodyOptions {
  /** The pages to include, except for those beyond the end of the database. */
  readonly pages: PageSet;
  /** Called before each read. Throwing aborts the file. */
  check(): void;
  /** Called with the number of bytes that are about to be stored. */
  added(bytes: number): void;
  /** Called when the snapshot is not needed any more. */
  done(): void;
}

/** Returns a file as a stream that reads from the snapshot on demand. */
export function fileBody(
  packer: FilePacker,
  snapshot: Snapshot,
  header: LtxHeader,
  { pages, check, added, done }: FileBodyOptions,
): ReadableStream<Uint8Array> {
  const file = packer.begin(header);
  const lists = pages.lists(header, Math.max(1, Math.floor(batchBytes / header.pageSize)));
  const readNext = async (): Promise<{ readonly pgnos: Uint32Array<ArrayBuffer>; readonly bytes: Bytes } | null> => {
    const { value: pgnos } = lists.next();
    if (pgnos === undefined) {
      done();
      return null;
    }
    check();
    const bytes = await snapshot.read(pgnos);
    if (bytes === null) throw new Error("the store was too slow, so that the snapshot had to be released");
    return { pgnos, bytes };
  };
  const send = (controller: ReadableStreamDefaultController<Uint8Array>, bytes: Bytes): void => {
    added(bytes.length);
    controller.enqueue(bytes);
  };
  let next: ReturnType<typeof readNext> | null = null;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        // Read one batch while the previous one is being packed.
        if (next === null) {
          next = readNext();
          next.catch(() => undefined);
          return send(controller, await file.begin());
        }
        const batch = await next.catch((error: unknown) => {
          file.drop();
          throw error;
        });
        if (batch === null) {
          send(controller, await file.end());
          controller.close();
          return;
        }
        next = readNext();
        next.catch(() => undefined);
        send(controller, await file.add(batch.pgnos, batch.bytes));
      },
      cancel: () => file.drop(),
    },
    { highWaterMark: 0 },
  );
}
