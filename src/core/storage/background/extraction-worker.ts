/** The thread that rebuilds a past state of all databases in a nameless file, and reads one named database out of it. */
import { createHasher, type DatabaseIdentity, done, failed, messageOf, type Outcome, present } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import { DatabaseFile, type LtxHeader } from "../ltx/mod.ts";
import { openNameless } from "../work/mod.ts";
import { type ExtractedDatabase, openExtracted } from "./verify-file.ts";

export interface ExtractionData {
  readonly dir: string;
  readonly wasm: unknown;
}

/** The thread's methods. It answers each call before it takes the next. */
export interface Extraction {
  /** See `DatabaseFile`. */
  feed(chunk: Uint8Array): Outcome<null>;
  endFile(): Outcome<LtxHeader>;
  /** Returns whether the state has a database with this identity. */
  choose(identity: DatabaseIdentity): Promise<boolean>;
  /** Returns the next part of the chosen database's file, or null at its end. */
  read(): Uint8Array | null;
  /** Frees the file's space, which not every runtime does when it ends a thread. */
  close(): void;
}

export type ExtractionCall = { [M in keyof Extraction]: readonly [M, ...Parameters<Extraction[M]>] }[keyof Extraction];
/** The error is an exception, such as that of a full disk. */
export type ExtractionReply = Outcome<unknown>;

export async function startExtraction(
  { dir, wasm }: ExtractionData,
  ports: Pick<RuntimePorts, "files" | "clock" | "entropy">,
  post: (reply: ExtractionReply) => void,
): Promise<(call: ExtractionCall) => Promise<void>> {
  const hasher = await createHasher();
  const file = openNameless(ports, dir);
  const whole = new DatabaseFile(file, hasher);
  let chosen: ExtractedDatabase | null = null;
  const extraction: Extraction = {
    feed: (chunk) => whole.feed(chunk),
    endFile: () => whole.endFile(),
    async choose(identity) {
      const state = { file, ...present(whole.header, "a state was restored") };
      chosen = await openExtracted(state, identity, wasm, ports);
      return chosen !== null;
    },
    read: () => chosen?.chunks.next().value ?? null,
    close() {
      chosen?.close();
      file.close();
    },
  };
  return async ([method, ...args]) => {
    try {
      post(done(await Reflect.apply(extraction[method], null, args)));
    } catch (error) {
      post(failed(messageOf(error)));
    }
  };
}
