/**
 * Reads one named database, as it was, from a backup replica. The replica has pages of the one file that holds all databases, so that whole
 * state is rebuilt first. This thread only downloads; another one decodes, writes and extracts.
 */
import { createHasher, type DatabaseIdentity, done, failed, messageOf, type Outcome } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import { DecryptionError, IdentityFile } from "../age/mod.ts";
import type { ReplicaPlace } from "../objects/mod.ts";
import { ExtractionThread } from "./extraction-thread.ts";
import { ReplicaReader } from "./replica-reader.ts";
import type { RestoreTarget } from "./restore-target.ts";

export interface PastRequest {
  readonly place: ReplicaPlace;
  /** The files of `-backup-identity`. */
  readonly keyFiles: readonly string[];
  readonly target: RestoreTarget;
  readonly identity: DatabaseIdentity;
  /** The directory for the temporary file, and the most that it may take. */
  readonly dir: string;
  readonly roomBytes: number;
  readonly signal: AbortSignal;
}

export interface PastDatabase {
  /** A SQLite file. */
  readonly file: ReadableStream<Uint8Array>;
  /** Unix time of the state's newest change. */
  readonly timeMs: number;
  /** Says how uncertain the times are by which the state was chosen. */
  readonly warning: string | undefined;
}

export type PastFailure =
  | { readonly type: "no-state" | "encrypted" | "unreadable"; readonly reason: string }
  | { readonly type: "no-room"; readonly neededBytes: number }
  | { readonly type: "no-database"; readonly timeMs: number };

/** The temporary file exists until `use` has settled. */
export async function withPastDatabase<T>(
  request: PastRequest,
  ports: RuntimePorts,
  use: (past: PastDatabase) => Promise<T>,
): Promise<Outcome<T, PastFailure>> {
  const thread = new ExtractionThread(ports.workers, { dir: request.dir, wasm: await ports.process.loadWasm() });
  try {
    const past = await readPast(request, thread, ports).catch((error: unknown) =>
      failed<PastFailure>({
        type: error instanceof DecryptionError ? "encrypted" : "unreadable",
        reason: messageOf(error),
      }),
    );
    return past.ok ? done(await use(past.value)) : past;
  } finally {
    await thread.end();
  }
}

async function readPast(
  { place, keyFiles, target, identity, roomBytes, signal }: PastRequest,
  thread: ExtractionThread,
  ports: RuntimePorts,
): Promise<Outcome<PastDatabase, PastFailure>> {
  const keys = new IdentityFile(ports.files, "-backup-identity", keyFiles);
  const reader = new ReplicaReader(place, keys, await createHasher(), ports, signal);
  const size = await reader.peakBytes(target);
  if (!size.ok) return failed({ type: "no-state", reason: size.error });
  if (size.value > roomBytes) return failed({ type: "no-room", neededBytes: size.value });
  // A chunk may be a small part of a large buffer, all of which a message would copy.
  const sink = {
    feed: (chunk: Uint8Array) => thread.call("feed", new Uint8Array(chunk)),
    endFile: () => thread.call("endFile"),
  };
  const state = await reader.restoreTo(target, sink, { planned: () => {}, received: () => {} });
  if (!state.ok) return failed({ type: "unreadable", reason: state.error });
  const { timeMs, warning } = state.value;
  if (!(await thread.call("choose", identity))) return failed({ type: "no-database", timeMs });
  const file = new ReadableStream<Uint8Array>({
    async pull(controller) {
      signal.throwIfAborted();
      const chunk = await thread.call("read");
      if (chunk === null) controller.close();
      else controller.enqueue(chunk);
    },
  });
  return done({ file, timeMs, warning });
}
