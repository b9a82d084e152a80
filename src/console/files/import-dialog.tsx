import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import {
  type Choices,
  creationOf,
  insertOf,
  isWorkbook,
  type Plan,
  readingOf,
  type Source,
  sourceOf,
  startOf,
  textIn,
} from "../../core/tabular/reading/mod.ts";
import { tableNameOf } from "../../core/tabular/writing/mod.ts";
import { useAction } from "../parts/action.ts";
import { Button, Fault } from "../parts/controls.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { counted, lineOf, sizeText } from "../parts/wording.ts";
import { go, tableLink } from "../state/address.ts";
import { touch } from "../state/counts.ts";
import { complain, notify } from "../state/notice.ts";
import { loadSchema, tableNamed, tables } from "../state/schema.ts";
import { isGzip } from "./chosen-file.ts";
import { ImportChoices } from "./import-choices.tsx";
import { orFault, planInto, targetsOf } from "./import-plan.ts";
import { Preview } from "./import-preview.tsx";
import { sendImport } from "./import-request.ts";
import { importedFile } from "./imported-file.ts";

const [linesShown, bytesRead] = [50, 200_000];

/** Returns the first lines that aren't empty, by their numbers. It doesn't parse text, since that may be what has failed. */
function firstLines(source: Source, { page = 0, encoding, skip = 0 }: Choices): ReadonlyMap<number, string> {
  const lines = isWorkbook(source)
    ? (source[page]?.lines() ?? [])
    : startOf(source, bytesRead, encoding)
        .split(/\r\n?|\n/)
        .map((text, at) => ({ number: at + 1, fields: [text] }));
  const found = new Map<number, string>();
  for (const { number, fields } of lines) {
    const texts = Array.from(fields, textIn);
    if (number > skip - linesShown / 2 && texts.join("").trim() !== "") found.set(number, texts.join(" | "));
    if (found.size === linesShown) break;
  }
  return found;
}

interface Props {
  readonly source: Source;
  readonly choices: Choices;
  readonly isOpen: boolean;
  readonly choose: (choices: Choices) => void;
}

/** The start of a file as it is written, in which the user picks the header row. */
const FirstLines = ({ source, choices, isOpen, choose }: Props): VNode => (
  <details class="first-lines" open={isOpen}>
    <summary>Choose the header row</summary>
    <div role="radiogroup" aria-label="Header row">
      {[...firstLines(source, choices)].map(([number, text]) => (
        <label key={number} class={number <= (choices.skip ?? 0) ? "quiet" : ""}>
          <input
            type="radio"
            name="header"
            checked={choices.skip === number - 1}
            onChange={() => choose({ skip: number - 1, hasHead: true })}
          />
          <small>{number}</small> <code>{lineOf(text, 200)}</code>
        </label>
      ))}
    </div>
  </details>
);

/** A tab holds a file several times over while it reads it. */
const fileBytesMax = 200_000_000;

function close(): void {
  importedFile.value = null;
}

/** Returns a name for a file's table that no table has. */
function freeName({ name }: File): string {
  const base = tableNameOf(name);
  let free = base;
  for (let number = 2; tableNamed(free) !== undefined; number++) free = `${base}_${number}`;
  return free;
}

/** Returns the bytes of a file, unpacked if it is gzipped. */
async function contentOf(file: File): Promise<Uint8Array> {
  let bytes = 0;
  const limited = new TransformStream<Uint8Array, Uint8Array>({
    transform(piece, next) {
      bytes += piece.length;
      if (bytes > fileBytesMax) next.terminate();
      else next.enqueue(piece);
    },
  });
  const stream = (await isGzip(file)) ? file.stream().pipeThrough(new DecompressionStream("gzip")) : file.stream();
  const content = await new Response(stream.pipeThrough(limited)).arrayBuffer().catch(() => {
    throw new Error("This file is damaged or incomplete. Download or compress it again.");
  });
  if (bytes > fileBytesMax)
    throw new Error(`The console imports files of up to ${sizeText(fileBytesMax)}. Split this one.`);
  return new Uint8Array(content);
}

/** Sends the file itself, which the node reads as the preview did. Stops when the dialog no longer shows the file. */
async function store(file: File, source: Source, { table, remarks }: Plan, choices: Choices): Promise<void> {
  const { page = 0, mark: decimal, hasHead: header, isLossless: lossless, columns, ...others } = choices;
  const sheet = isWorkbook(source) ? source[page]?.name : undefined;
  const given = { table, decimal, header, lossless, sheet, columns: JSON.stringify(columns), ...others };
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(given)) if (value !== undefined) query.set(name, String(value));
  const controller = new AbortController();
  const unsubscribe = importedFile.subscribe((shown) => {
    if (shown === file) return;
    controller.abort();
    notify(`Stopped the import. The node may have stored all rows just before, so look at ${table}.`, true);
  });
  const { rows, warnings } = await sendImport(file, query, controller.signal).finally(unsubscribe);
  await loadSchema().catch(complain);
  const name = tableNamed(table)?.name ?? table;
  touch([name]);
  if (importedFile.peek() === file) close();
  go(tableLink(name));
  const news = warnings.filter((warning) => !remarks.includes(warning));
  notify([`Imported ${counted(rows, "row")} into ${name}`, ...news].join(". "), news.length > 0);
}

function namingError(columns: Choices["columns"]): string | null {
  const names = columns?.flatMap((name) => name?.toLowerCase() ?? []);
  const double = names?.find((name, at) => names.indexOf(name) < at);
  if (double !== undefined) return `Two columns would be stored as ${double}. Change one, or leave it out.`;
  return names?.length === 0 ? "Choose at least one column." : null;
}

function ImportForm({ file, source }: { readonly file: File; readonly source: Source }): VNode {
  const form = useFirstFocus<HTMLFormElement>("input");
  const table = useSignal(useMemo(() => freeName(file), []));
  const choices = useSignal<Choices>(/\.lossless\b.*\.csv/i.test(file.name) ? { isLossless: true } : {});
  const storing = useAction();
  const { columns, types, ...format } = choices.value;
  // The preview has the controls for columns and types, so it must outlast the refusals that they cause or settle.
  const [plain, whole] = useMemo(() => {
    const read = orFault(() => readingOf(source, format));
    return [
      read,
      typeof read === "string" ? orFault(() => readingOf(source, { ...format, allowsJoinedRows: true })) : read,
    ];
  }, [JSON.stringify(format)]);
  const named = useMemo(
    () => (columns || types ? orFault(() => readingOf(source, choices.value)) : plain),
    [plain, columns, types],
  );
  const existing = useMemo(() => tableNamed(table.value.trim()), [table.value]);
  const hasFailed = useRef(false);
  hasFailed.current ||= typeof whole === "string";
  const reading = typeof named === "string" ? null : named;
  const planned =
    namingError(columns) ??
    (typeof named === "string"
      ? named
      : existing
        ? planInto(existing, named)
        : { ...named, table: table.value.trim() });
  const plan = typeof planned === "string" ? null : planned;

  function choose(chosen: Choices): void {
    choices.value = { ...choices.value, ...chosen };
  }
  const chooseFormat = (chosen: Choices): void => choose({ ...chosen, types: undefined, columns: undefined });

  return (
    <form
      ref={form}
      onSubmit={(event) => {
        event.preventDefault();
        if (plan !== null) storing.start(() => store(file, source, plan, choices.value));
      }}
    >
      <div class="choices">
        <label>
          {existing ? "Add to the table" : "New table"}
          <input
            required
            pattern=".*\S.*"
            list="import-tables"
            spellcheck={false}
            value={table.value}
            onInput={({ currentTarget }) => {
              table.value = currentTarget.value;
            }}
          />
        </label>
        <datalist id="import-tables">
          {tables.value?.map(({ name, type }) => type !== "view" && <option key={name} value={name} />)}
        </datalist>
        <ImportChoices
          source={source}
          used={{ ...(typeof whole === "string" ? format : whole.used), skip: format.skip }}
          choose={chooseFormat}
        />
      </div>
      <FirstLines source={source} choices={format} isOpen={hasFailed.current} choose={chooseFormat} />
      {typeof whole === "object" && (
        <Preview
          key={JSON.stringify(format)}
          {...{ whole, plan, types, choose }}
          table={existing}
          targets={reading ? targetsOf(whole, reading, existing) : (columns ?? whole.columns.map(({ name }) => name))}
        />
      )}
      {plan && <code>{existing ? `${insertOf(plan)} VALUES …` : creationOf(plan)}</code>}
      <Fault text={typeof planned === "string" ? planned : storing.fault} />
      <ul class="warnings" aria-label="Warnings">
        {(plan ?? reading)?.remarks.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
      <footer>
        <span class="quiet grow">{plan && "All rows or none."}</span>
        <Button onClick={close}>{storing.isBusy ? "Stop" : "Cancel"}</Button>
        {plan && reading && (
          <button type="submit" class="main" aria-disabled={storing.isBusy || undefined}>
            {storing.isBusy ? "Importing…" : `Import ${counted(reading.rowCount, "row")}`}
          </button>
        )}
      </footer>
    </form>
  );
}

/** Shows how a CSV or Excel file is read, and makes a table of it. */
export function ImportDialog({ file }: { readonly file: File }): VNode {
  const source = useSignal<Source | null>(null);
  const opening = useAction();
  useLayoutEffect(() => {
    opening.start(async () => {
      source.value = await sourceOf(await contentOf(file));
    });
  }, []);
  return (
    <Dialog label="Import" class="import" close={close}>
      <h2>Import {file.name}</h2>
      {source.value === null ? (
        <>
          <Fault text={opening.fault} />
          <footer>
            <span class="quiet grow">{opening.isBusy && "Reading…"}</span>
            <Button onClick={close}>Close</Button>
          </footer>
        </>
      ) : (
        <ImportForm file={file} source={source.value} />
      )}
    </Dialog>
  );
}
