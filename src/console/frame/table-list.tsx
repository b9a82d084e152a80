import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { mayFully } from "../client/session.ts";
import { FileButton } from "../parts/controls.tsx";
import { grouped } from "../parts/wording.ts";
import type { Table } from "../sql/table.ts";
import { address, go, tableLink } from "../state/address.ts";
import { counts, touched } from "../state/counts.ts";
import { tables } from "../state/schema.ts";
import { DatabaseSwitch } from "./database-switch.tsx";
import { later, withLater } from "./later.ts";
import { shopTables } from "./shop-tables.ts";

export function countText(table: string): string {
  const count = counts.value.get(table);
  return count === undefined ? "" : `${count.isExact ? "" : "~"}${grouped(count.rows)}`;
}

const Group = ({ title, members }: { readonly title: string; readonly members: readonly Table[] }): VNode | null =>
  members.length === 0 ? null : (
    <>
      <h2>{title}</h2>
      {members.map(({ name }) => (
        <a
          key={name}
          href={tableLink(name)}
          title={name}
          aria-current={address.value.table === name ? "page" : undefined}
        >
          <span>{name}</span> <small class={touched.value.has(name) ? "now" : ""}>{countText(name)}</small>
        </a>
      ))}
    </>
  );

/** Tables and views with their numbers of rows. */
export function TableList(): VNode {
  const ShopNote = shopTables.value.length > 0 ? later()?.ShopNote : undefined;
  const search = useSignal("");
  const all = tables.value ?? [];
  const found = (): readonly Table[] =>
    all.filter(({ name }) => name.toLowerCase().includes(search.value.toLowerCase()));
  return (
    <nav class="side" aria-label="Tables">
      <DatabaseSwitch />
      {all.length > 0 && (
        <input
          type="search"
          placeholder="Find a table"
          aria-label="Find a table"
          value={search.value}
          onInput={({ currentTarget }) => {
            search.value = currentTarget.value;
          }}
          onKeyDown={({ key }) => {
            const [first] = found();
            if (key === "Enter" && first !== undefined) go(tableLink(first.name));
          }}
        />
      )}
      <div class="tables">
        <Group title="Tables" members={found().filter(({ type }) => type !== "view")} />
        <Group title="Views" members={found().filter(({ type }) => type === "view")} />
        {tables.value !== null && found().length === 0 && (
          <h2>{all.length === 0 ? "No tables yet" : "No such table"}</h2>
        )}
      </div>
      {ShopNote && <ShopNote />}
      {mayFully("execute") && all.length > 0 && (
        <FileButton class="note" take={(file) => withLater(({ takeFile }) => takeFile(file))}>
          Drop a CSV or Excel file anywhere, or <u>choose one</u>.
        </FileButton>
      )}
    </nav>
  );
}
