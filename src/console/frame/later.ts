/** Loads the code that the first table doesn't need. */
import { signal } from "@preact/signals";
import { complain, notify } from "../state/notice.ts";

/** Null until they have been loaded. Unlike `later`, reading this does not load them. */
export const parts = signal<typeof import("./later-parts.ts") | null>(null);
let isAsked = false;

/** Calls a function of the later parts, which may have to be loaded first, and shows its error. */
export function withLater(use: (loaded: typeof import("./later-parts.ts")) => unknown): void {
  const loaded = parts.peek();
  (loaded === null ? import("./later-parts.ts").then(use) : Promise.try(use, loaded)).catch(complain);
}

/** Returns the later parts, or null while they are on their way. */
export function later(): typeof parts.value {
  if (!isAsked) {
    isAsked = true;
    import("./later-parts.ts").then(
      (loaded) => {
        parts.value = loaded;
      },
      () => notify("A part of the console could not be loaded. Reload the page.", true),
    );
  }
  return parts.value;
}

/** Loads everything now, since the node that has it may die. */
export function loadAll(): void {
  later();
  // An Excel file reports the failure.
  import("../../core/tabular/excel/mod.ts").catch(() => undefined);
}
