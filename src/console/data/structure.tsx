import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { terminated } from "../../core/sql/words/mod.ts";
import { sendOnce } from "../client/connection.ts";
import { sizeText } from "../parts/wording.ts";
import type { Column, Table } from "../sql/table.ts";
import { tableLink } from "../state/address.ts";

const rulesOf = ({ isKey, isRequired, isGenerated }: Column): string =>
  [isKey && "primary key", isRequired && "not null", isGenerated && "generated"].filter(Boolean).join(", ");

/** The columns of a table, its size, and the SQL that creates it. */
export function Structure({ table }: { readonly table: Table }): VNode {
  const bytes = useSignal<number | null>(null);
  useEffect(() => {
    const controller = new AbortController();
    const only = table.name.includes(",") ? "" : `&tables=${encodeURIComponent(table.name)}`;
    sendOnce<{ tables: { name: string; bytes: number | null }[] }>(`db/tables?bytes${only}`, controller).then(
      ({ tables }) => {
        bytes.value = tables.find(({ name }) => name === table.name)?.bytes ?? null;
      },
      () => undefined,
    );
    return () => controller.abort();
  }, [table]);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keys scroll it.
    <section class="sheet" aria-label="Structure" tabIndex={0}>
      <table class="list">
        <thead>
          <tr>
            {["Column", "Type", "Rules", "Default", "Refers to"].map((head) => (
              <th key={head}>{head}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {table.columns.map((column) => (
            <tr key={column.name}>
              <td>
                <b>{column.name}</b>
              </td>
              <td>{column.type.toLowerCase()}</td>
              <td class="quiet">{rulesOf(column)}</td>
              <td>
                <code>{column.defaultSql}</code>
              </td>
              <td>
                {column.reference && (
                  <a class="link" href={tableLink(column.reference.table, { structure: "" })}>
                    {column.reference.table}.{column.reference.column}
                  </a>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <pre>{table.definitions.map(terminated).join("\n\n")}</pre>
      {bytes.value !== null && <p class="quiet">The table takes {sizeText(bytes.value)}, with its indexes.</p>}
    </section>
  );
}
