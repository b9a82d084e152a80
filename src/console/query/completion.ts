/**
 * The SQL of the editor: SQLite's words, and the names of the schema. CodeMirror ends a bare name at the first letter outside
 * ASCII, so it completes only keywords and quoted names.
 */

import {
  type Completion,
  type CompletionContext,
  type CompletionResult,
  type CompletionSource,
  ifIn,
} from "@codemirror/autocomplete";
import { keywordCompletionSource, SQLite, schemaCompletionSource } from "@codemirror/lang-sql";
import { syntaxTree } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { foldCase, nameOf, tokensOf } from "../../core/sql/words/mod.ts";
import { quoted } from "../../core/tabular/writing/mod.ts";
import { statementAt } from "../sql/statements.ts";
import type { Column, Table } from "../sql/table.ts";

const wordPattern = /[\p{L}\p{M}\p{N}_]*/u;
const wholeWord = new RegExp(`^${wordPattern.source}$`, "u");

/** Returns the part of a bare name before the cursor. `matchBefore` would drop the pattern's Unicode flag. */
function wordBefore({ state, pos }: CompletionContext): string {
  const before = state.sliceDoc(Math.max(0, pos - 250), pos);
  return new RegExp(`${wordPattern.source}$`, "u").exec(before)?.[0] ?? "";
}

const completionOf = ({ name, type, reference }: Column): Completion => ({
  label: name,
  apply: quoted(name),
  detail: reference === null ? type.toLowerCase() : `refers to ${reference.table}`,
});

/** Returns the table that a name before a dot stands for. `words` are those of the statement, which may define it as an alias. */
function tableOf(qualifier: string, words: readonly string[], tables: readonly Table[]): Table | undefined {
  const aliased = words.flatMap((word, at) =>
    word === qualifier ? [words[words[at - 1] === "as" ? at - 2 : at - 1]] : [],
  );
  return [qualifier, ...aliased].flatMap((word) => tables.find(({ name }) => foldCase(name) === word) ?? [])[0];
}

/** Returns all tables, and the columns of those that the statement names. */
function unqualifiedNames(words: readonly string[], tables: readonly Table[]): readonly Completion[] {
  const named = tables.filter(({ name }) => words.includes(foldCase(name)));
  const columns = (named.length > 0 ? named : tables).flatMap(({ columns }) => columns);
  const options = new Map(
    columns.map((column) => [column.name, { ...completionOf(column), boost: named.length > 0 ? 10 : 0 }]),
  );
  return [...options.values(), ...tables.map(({ name }) => ({ label: name, apply: quoted(name) }))];
}

function bareNames(tables: readonly Table[], context: CompletionContext): CompletionResult | null {
  const { state, pos, explicit } = context;
  const word = wordBefore(context);
  if (/^\d/.test(word) || /String|Comment|Quoted/.test(syntaxTree(state).resolveInner(pos, -1).name)) return null;
  const from = pos - word.length;
  const before = tokensOf(state.sliceDoc(state.doc.lineAt(pos).from, from));
  const qualifier = before.at(-1)?.text === "." ? before.at(-2) : undefined;
  if (word === "" && qualifier === undefined && !explicit) return null;
  const tokens = tokensOf(statementAt(state.doc.toString(), pos)?.sql ?? "");
  const words = tokens.filter(({ type }) => type !== "string").map(nameOf);
  const options =
    qualifier === undefined
      ? unqualifiedNames(words, tables)
      : (tableOf(nameOf(qualifier), words, tables)?.columns.map(completionOf) ?? []);
  return { from, options, validFor: wholeWord };
}

const keywordSource = keywordCompletionSource(SQLite, true);

/** Offers no keyword for the end of a name such as `größe`, or after a dot. */
function keywords(context: CompletionContext): ReturnType<CompletionSource> {
  const isName = !/^\w*$/.test(wordBefore(context)) || context.matchBefore(/\.\w*/) !== null;
  return isName ? null : keywordSource(context);
}

export function languageOf(tables: readonly Table[]): Extension {
  // A dot in a name would begin a namespace.
  const schema = Object.fromEntries(
    tables.map(({ name, columns }) => [name.replaceAll(".", "\\."), columns.map(completionOf)]),
  );
  const sources = [
    (context: CompletionContext) => bareNames(tables, context),
    ifIn(["QuotedIdentifier"], schemaCompletionSource({ dialect: SQLite, schema })),
    keywords,
  ];
  return [SQLite.language, sources.map((autocomplete) => SQLite.language.data.of({ autocomplete }))];
}
