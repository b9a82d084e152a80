import type { GuestRow } from "../../service/mod.ts";
import { duration, noteNodes, printObjects } from "./cluster-reports.ts";
import { askJson, type Command, unquoted, withoutSemicolon } from "./command.ts";

interface Member {
  readonly id: string;
  /** Absent if the responding node ignores the parameter. */
  readonly guests?: readonly GuestRow[] | null;
  readonly guests_status: string;
  readonly guests_error?: string;
}

/** Returns as many columns as fit into a terminal. */
function shortRow({ name, addr, version, node, lag_entries, lag_ms, copying }: GuestRow): object {
  const lag = lag_entries === 0 ? "0" : `${lag_entries} (${duration(lag_ms)})`;
  return { name, addr, version, node, lag: copying ? "copying" : lag };
}

export const guests: Command = {
  argument: "[TEXT]",
  sentence: "List the connected guests of all nodes, or those with TEXT in their name",
  async run(session, argument) {
    const text = unquoted(withoutSemicolon(argument));
    const { nodes } = await askJson<{ nodes: readonly Member[] }>(session, "GET", "nodes?guests&ver=2&timeout=3s");
    const rows = nodes
      .flatMap((node) => node.guests ?? [])
      .filter(({ name }) => name.includes(text))
      .sort((left, right) => right.lag_ms - left.lag_ms || (left.name < right.name ? -1 : 1));
    if (session.settings.mode !== "box") printObjects(session, rows);
    else if (rows.length > 0) printObjects(session, rows.map(shortRow));
    else session.result("No connected guest was found.\n");
    noteNodes(
      session,
      nodes.map(({ id, guests_status: status, guests_error: error = "" }) => ({ id, status, error })),
    );
  },
};
