import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { later } from "../frame/later.ts";
import { Empty } from "../parts/controls.tsx";
import type { Table } from "../sql/table.ts";
import { address, go, tableLink } from "../state/address.ts";
import { remembered } from "../state/remembered.ts";
import { schemaError, tableNamed, tables } from "../state/schema.ts";
import { TableView } from "./table-view.tsx";

/** The table that was open last, with its link. */
const last = remembered<{ readonly table: string; readonly link: string } | null>("table", null);

/** Returns a number that is high for tables that tell most about a database. */
const interest = ({ type, columns }: Table): number =>
  (type === "table" ? 1000 : 0) +
  10 * columns.filter(({ reference }) => reference !== null).length +
  Math.min(9, columns.length);

/** The table of the address. Without one, it opens the last table or the most telling one. */
export function ChosenTable(): VNode | null {
  const { table: name, parameters } = address.value;
  const all = tables.value;
  const table = tableNamed(name);
  useLayoutEffect(() => {
    if (table !== undefined) last.value = { table: table.name, link: tableLink(table.name, parameters) };
    const [best] = (all ?? []).toSorted((a, b) => interest(b) - interest(a));
    if (name !== null || best === undefined) return;
    go(last.value !== null && tableNamed(last.value.table) ? last.value.link : tableLink(best.name), "replace");
  }, [table, name, parameters, all]);
  if (table !== undefined) return <TableView key={table.name} table={table} />;
  if (all?.length === 0) {
    const Welcome = later()?.Welcome;
    return Welcome ? <Welcome /> : null;
  }
  if (all === null && schemaError.value !== null)
    return (
      <Empty>
        <h1>The tables can’t be read</h1>
        <p>{schemaError.value}</p>
      </Empty>
    );
  if (all === null || name === null) return null;
  return (
    <Empty>
      <h1>There is no table {name}</h1>
      <p>It may have been dropped or renamed.</p>
    </Empty>
  );
}
