/** The part of the page's address after `#`, such as `data/track?filter=id>5&sort=name`. */
import { signal } from "@preact/signals";

export type Parameters = Readonly<Record<string, string | undefined>>;

const viewNames = ["data", "query", "changes", "activity", "cluster", "tokens", "rejections"] as const;

export interface Address {
  readonly view: (typeof viewNames)[number];
  /** Null outside of the view "data", and before a table is chosen. */
  readonly table: string | null;
  readonly parameters: Parameters;
}

function current(): Address {
  const [, name, table, search] = /^#?(\w*)(?:\/([^?]*))?\??(.*)$/s.exec(location.hash) ?? [];
  return {
    view: viewNames.find((known) => known === name) ?? "data",
    // Unlike `decodeURIComponent`, this never throws.
    table: table === undefined ? null : new URLSearchParams(`t=${table}`).get("t"),
    parameters: Object.fromEntries(new URLSearchParams(search)),
  };
}

export const address = signal(current());
addEventListener("hashchange", () => {
  address.value = current();
});

function link(path: string, parameters: Parameters): string {
  const given = Object.entries(parameters).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]]));
  return `#${path}${given.length === 0 ? "" : "?"}${new URLSearchParams(given)}`;
}

export const tableLink = (table: string, parameters: Parameters = {}): string =>
  link(`data/${encodeURIComponent(table)}`, parameters);

export const queryLink = (parameters: Parameters): string => link("query", parameters);

/** Opens a link. With "replace" it takes the place of the present one in the browser's history. */
export function go(hash: string, how: "push" | "replace" = "push"): void {
  history[how === "push" ? "pushState" : "replaceState"](null, "", hash);
  address.value = current();
}
