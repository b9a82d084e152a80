/** The named databases of the cluster. */
import { signal } from "@preact/signals";
import { pause, Refusal, sendWithRetries } from "../client/connection.ts";
import { isVisible } from "../client/stream.ts";

export interface DatabasePage {
  readonly databases: readonly { readonly name: string; readonly bytes: number; readonly user_version: number }[];
  readonly next: string | null;
}

const shownMax = 10;
const pollMs = 3000;

const noDatabases: DatabasePage = { databases: [], next: null };

/** The first named databases, as of the time when the page first saw any. Null before the first answer. */
export const firstDatabases = signal<DatabasePage | null>(null);

/** Returns the first named databases whose names begin with `prefix`. */
export async function listDatabases(prefix: string): Promise<DatabasePage> {
  if (!/^[a-z0-9_-]{0,64}$/.test(prefix)) return noDatabases;
  return sendWithRetries<DatabasePage>(`databases?limit=${shownMax}&prefix=${prefix}`);
}

/** Asks for `firstDatabases` until there is one, because no stream announces it. */
export async function awaitFirstDatabase(stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    try {
      if (isVisible.peek() || firstDatabases.peek() === null) firstDatabases.value = await listDatabases("");
      if (firstDatabases.peek()?.databases.length !== 0) return;
    } catch (error) {
      firstDatabases.value = noDatabases;
      // A guest never lists databases.
      if (error instanceof Refusal && error.status === 501) return;
    }
    await pause(pollMs);
  }
}
