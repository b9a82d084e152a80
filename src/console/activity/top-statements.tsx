import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { StatementCost } from "../../core/client/protocol/mod.ts";
import { database, sendWithRetries } from "../client/connection.ts";
import { Button, Choice, Fault } from "../parts/controls.tsx";
import { useLoading } from "../parts/loading.ts";
import { clockText, counted, durationText, grouped, messageOf } from "../parts/wording.ts";
import { Entry, Gaps } from "./list-parts.tsx";
import type { Coverage } from "./report.ts";

interface Ranking {
  readonly statements: readonly StatementCost[];
  readonly nodes: readonly Coverage[];
}

const shownMax = 50;
const compact = (count: number): string => count.toLocaleString("en", { notation: "compact" });
const orders = [
  { name: "Total time", field: "total_ms", figureOf: (row: StatementCost) => durationText(row.total_ms) },
  { name: "Longest", field: "max_ms", figureOf: (row: StatementCost) => durationText(row.max_ms) },
  { name: "Calls", field: "calls", figureOf: (row: StatementCost) => compact(row.calls) },
  { name: "Scanned", field: "rows_scanned", figureOf: (row: StatementCost) => compact(row.rows_scanned) },
  { name: "Newest", field: "first_seen", figureOf: (row: StatementCost) => clockText(Date.parse(row.first_seen)) },
] as const;

const factsOf = (row: StatementCost): readonly string[] => [
  `${row.estimated ? "about " : ""}${counted(row.calls, "call")} in ${durationText(row.total_ms)}`,
  `longest ${durationText(row.max_ms)}`,
  `${counted(row.rows_scanned, "row")} scanned, ${grouped(row.rows_returned)} returned`,
  `since ${new Date(row.first_seen).toLocaleString(undefined, { dateStyle: "short", timeStyle: "short" })}`,
];

/** The most expensive statements. The list is read on request, so that it stays still while somebody studies it. */
export function TopStatements(): VNode {
  const [orderAt, setOrderAt] = useState(0);
  const [isFiltered, setFiltered] = useState(false);
  const [refreshes, setRefreshes] = useState(0);
  const { field, figureOf } = orders[orderAt] ?? orders[0];
  const path = `statements?limit=${shownMax}&sort=${field}${isFiltered ? `&db=${encodeURIComponent(database ?? "")}` : ""}`;
  const { value, error } = useLoading<Ranking>(
    (show, signal) => sendWithRetries<Ranking>(path, { signal }).then(show),
    [path, refreshes],
  );
  return (
    <section aria-label="Top statements">
      <h2>Top statements</h2>
      <div class="actions">
        <Choice options={orders.map(({ name }) => name)} chosen={orderAt} choose={setOrderAt} />
        {database !== null && (
          <Choice
            options={["All databases", "This database"]}
            chosen={Number(isFiltered)}
            choose={(at) => setFiltered(at === 1)}
          />
        )}
        <Button onClick={() => setRefreshes(refreshes + 1)}>Refresh</Button>
      </div>
      {error !== undefined && <Fault text={messageOf(error)} />}
      <Gaps nodes={value?.nodes ?? []} />
      {value?.statements.length === 0 && <p class="try">No statement has been recorded yet.</p>}
      <ol>
        {value?.statements.map((row) => (
          <Entry
            key={`${row.db} ${row.sql}`}
            figure={figureOf(row)}
            sql={row.sql}
            db={row.db}
            facts={factsOf(row)}
            warning={row.auto_indexes > 0 && "builds a temporary index"}
          />
        ))}
      </ol>
    </section>
  );
}
