/** The number of rows in each table, and which tables have just changed. */
import { effect, signal } from "@preact/signals";
import { pause, sendWithRetries } from "../client/connection.ts";
import { follower, isVisible } from "../client/stream.ts";
import { tables } from "./schema.ts";

interface Count {
  readonly rows: number;
  readonly isExact: boolean;
}

interface TablesResponse {
  readonly tables: readonly { readonly name: string; readonly rows: number | null; readonly rows_exact: boolean }[];
}

/** Time for which a change stays marked. */
export const markMs = 2500;
/** Interval between counts while the page gets no commits. */
const pollMs = 5000;

export const counts = signal<ReadonlyMap<string, Count>>(new Map());

/** Tables that have just changed, with the time of the change. */
export const touched = signal<ReadonlyMap<string, number>>(new Map());

const stale = new Set<string>();
let isCounting = false;

function mark(names: readonly string[]): void {
  if (names.length === 0) return;
  const nowMs = performance.now();
  touched.value = new Map([...touched.peek(), ...names.map((name) => [name, nowMs] as const)]);
  setTimeout(() => {
    touched.value = new Map([...touched.peek()].filter(([, timeMs]) => timeMs > nowMs));
  }, markMs);
}

async function count(names: readonly string[]): Promise<void> {
  const isFew = names.length < Math.min(20, tables.peek()?.length ?? 0) && !names.some((name) => name.includes(","));
  const answer = await sendWithRetries<TablesResponse>(
    `db/tables${isFew ? `?tables=${encodeURIComponent(names.join())}` : ""}`,
  );
  const old = counts.peek();
  const fresh = answer.tables.flatMap(({ name, rows, rows_exact }) =>
    rows === null
      ? []
      : [
          [
            name,
            { rows, isExact: rows_exact || (old.get(name)?.isExact === true && old.get(name)?.rows === rows) },
          ] as const,
        ],
  );
  counts.value = new Map([...(isFew ? old : []), ...fresh]);
  mark(
    fresh.flatMap(([name, { rows, isExact }]) =>
      isExact && old.get(name)?.isExact && old.get(name)?.rows !== rows ? [name] : [],
    ),
  );
}

/** Counts tables again, by default all. Counting takes at most a fifth of the time. */
export async function recount(names: readonly string[] = tables.peek()?.map(({ name }) => name) ?? []): Promise<void> {
  for (const name of names) stale.add(name);
  if (isCounting) return;
  isCounting = true;
  while (stale.size > 0) {
    const [due, startMs] = [[...stale], performance.now()];
    stale.clear();
    // The old counts stay until the next change.
    await count(due).catch(() => undefined);
    await pause(Math.min(pollMs, Math.max(300, 4 * (performance.now() - startMs))));
  }
  isCounting = false;
}

/** Marks tables as changed, and counts them again. */
export function touch(names: readonly string[]): void {
  mark(names);
  void recount(names);
}

/** Keeps the counts up to date. Returns the function that ends this. */
export const followCounts = (): (() => void) =>
  effect(() => {
    if (tables.value === null || !isVisible.value) return undefined;
    void recount();
    if (follower.value !== null) return undefined;
    const timer = setInterval(() => void recount(), pollMs);
    return () => clearInterval(timer);
  });
