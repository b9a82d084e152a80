import { useSignal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { codeOf, tokensOf } from "../../core/sql/words/mod.ts";
import { quoted } from "../../core/tabular/writing/mod.ts";
import { read } from "../client/statements.ts";
import { messageOf } from "../parts/wording.ts";
import { contains } from "../sql/quoting.ts";
import type { Table } from "../sql/table.ts";
import { type Order, RowQueries } from "./row-queries.ts";
import { RowWindow } from "./row-window.ts";

// The one field above a table, which takes a condition in SQL or any text.

const operator = /[=<>(]| (?:is|in|like|glob|between|not|match|regexp|isnull|notnull)\b/;

/** Returns the condition that any column contains a text. */
const search = ({ columns }: Table, text: string): string =>
  columns
    .filter(({ type }) => !/BLOB/i.test(type))
    .map(({ name }) => contains(name, text))
    .join(" OR ") || "0";

/** Returns the condition that a filter means, or "" for none. Throws if a filter about a column is no valid SQL. */
async function conditionOf(table: Table, filter: string, signal: AbortSignal): Promise<string> {
  const [first, second] = tokensOf(filter);
  const text = filter.slice(first?.text.toLowerCase() === "where" ? second?.start : 0).trim();
  if (text === "") return "";
  const lower = text.toLowerCase();
  const names = [...table.columns.map(({ name }) => name), table.name, table.rowid ?? table.name].map((name) =>
    name.toLowerCase(),
  );
  if (!operator.test(codeOf(text)) || !names.some((name) => lower.includes(name.replaceAll('"', '""'))))
    return search(table, filter.trim());
  // A comment must not swallow what follows the condition.
  const condition = text.includes("--") ? `${text}\n` : text;
  const [{ error } = {}] = await read([`SELECT 1 FROM ${quoted(table.name)} WHERE (${condition}) LIMIT 0`], { signal });
  if (error === undefined) return condition;
  const isAboutColumn = names.some(
    (name) => lower.startsWith(name) && /^(?:[=<>!]|(?:is|in|like)\b)/.test(codeOf(lower.slice(name.length))),
  );
  if (isAboutColumn) throw new Error(error);
  return search(table, filter.trim());
}

interface Opened {
  /** Null until the first rows are there. */
  readonly window: RowWindow | null;
  readonly fault: string | null;
  readonly isLoading: boolean;
}

/** Opens the rows for a filter and an order. The old rows stay on the page until the new ones are there. */
export function useWindow(table: Table, filter: string, order: Order | null): Opened {
  const window = useSignal<RowWindow | null>(null);
  const fault = useSignal<string | null>(null);
  const isLoading = useSignal(false);
  useLayoutEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    async function open(): Promise<void> {
      const condition = await conditionOf(table, filter, signal);
      signal.throwIfAborted();
      const opened = new RowWindow(table, new RowQueries(table, condition, order), signal);
      // Columns are measured in the page's own font.
      await Promise.all([opened.open(condition === ""), document.fonts.load("13px Geist").catch(() => undefined)]);
      if (!signal.aborted) window.value = opened;
    }
    const end = (text: string | null): void => {
      if (!signal.aborted) [fault.value, isLoading.value] = [text, false];
    };
    isLoading.value = true;
    open().then(
      () => end(null),
      (error) => end(messageOf(error)),
    );
    return () => controller.abort();
  }, [table, filter, order?.column, order?.isDescending]);
  return { window: window.value, fault: fault.value, isLoading: isLoading.value };
}
