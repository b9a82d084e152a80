/** The SQL of the editor: SQLite's words, and the names of the schema. */

import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import { SQLite, sql } from "@codemirror/lang-sql";
import { syntaxTree } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { foldCase, nameOf, tokensOf } from "../../core/sql/words/mod.ts";
import { quoted } from "../../core/tabular/writing/mod.ts";
import { statementAt } from "../sql/statements.ts";
import type { Column, Table } from "../sql/table.ts";

const completionOf = ({ name, type, reference }: Column): Completion => ({
  label: name,
  apply: quoted(name),
  detail: reference === null ? type.toLowerCase() : `refers to ${reference.table}`,
});

/** Offers the columns of the tables that the statement names, without a table's name before them. */
function bareColumns(tables: readonly Table[], context: CompletionContext): CompletionResult | null {
  const word = context.matchBefore(/\w+/);
  if (word === null || context.state.sliceDoc(word.from - 1, word.from) === ".") return null;
  if (/String|Comment|Quoted|Number/.test(syntaxTree(context.state).resolveInner(context.pos, -1).name)) return null;
  const tokens = tokensOf(statementAt(context.state.doc.toString(), context.pos)?.sql ?? "");
  const words = new Set(tokens.filter(({ type }) => type !== "string").map(nameOf));
  const named = tables.filter(({ name }) => words.has(foldCase(name)));
  const columns = (named.length > 0 ? named : tables).flatMap(({ columns }) => columns);
  const options = new Map(
    columns.map((column) => [column.name, { ...completionOf(column), boost: named.length > 0 ? 10 : 0 }]),
  );
  return { from: word.from, options: [...options.values()], validFor: /^\w*$/ };
}

export const languageOf = (tables: readonly Table[]): Extension => [
  SQLite.language.data.of({ autocomplete: (context: CompletionContext) => bareColumns(tables, context) }),
  sql({
    dialect: SQLite,
    upperCaseKeywords: true,
    // A dot in a name would begin a namespace.
    schema: Object.fromEntries(
      tables.map(({ name, columns }) => [name.replaceAll(".", "\\."), columns.map(completionOf)]),
    ),
  }),
];
