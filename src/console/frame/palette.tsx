import type { VNode } from "preact";
import { Finder, type Target } from "../parts/finder.tsx";
import { go, tableLink } from "../state/address.ts";
import { tables } from "../state/schema.ts";
import { countText } from "./table-list.tsx";
import { views } from "./views.ts";

const shownMax = 10;

function targetsFor(text: string): readonly Target[] {
  const place = ({ name }: Target): number => name.toLowerCase().indexOf(text.trim().toLowerCase());
  return [
    ...(tables.value ?? []).map(({ name, type }) => ({ name, hint: countText(name) || type, link: tableLink(name) })),
    ...views.value,
  ]
    .filter((target) => place(target) >= 0)
    .sort((a, b) => place(a) - place(b) || (text === "" ? 0 : a.name.length - b.name.length))
    .slice(0, shownMax);
}

/** "Go to": finds a table or a view of the console by its name. */
export const Palette = ({ close }: { readonly close: (hasGone: boolean) => void }): VNode => (
  <Finder
    label="Go to"
    placeholder="Go to a table or view"
    listLabel="Tables and views"
    targetsFor={targetsFor}
    open={({ link }) => {
      close(true);
      go(link);
    }}
    close={() => close(false)}
  />
);
