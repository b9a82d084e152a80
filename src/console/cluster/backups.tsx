import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { defaultDatabase } from "../../core/client/protocol/mod.ts";
import { apiUrl, database, inDatabase, NoResponse, Refusal, send } from "../client/connection.ts";
import { may, session } from "../client/session.ts";
import { resultsOf, succeeded, unknownOutcome } from "../client/statements.ts";
import { type Backup, backupFile, takeBackup } from "../files/chosen-file.ts";
import { useAction } from "../parts/action.ts";
import { Button, FileButton } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { Proposal } from "../parts/proposal.tsx";
import { counted, sizeText } from "../parts/wording.ts";
import { recount } from "../state/counts.ts";
import { notify } from "../state/notice.ts";
import { loadSchema, tables } from "../state/schema.ts";

const formats = { "fmt=binary": "SQLite file", vacuum: "SQLite file without empty pages", "fmt=sql": "SQL text" };

/** The controls that download a backup, or choose one to restore. */
export function Backups(): VNode {
  const format = useSignal("fmt=binary");
  const isCompressed = useSignal(false);
  const isSql = format.value === "fmt=sql";
  const name = `${database ?? "backup"}.${isSql ? "sql" : "sqlite"}${isCompressed.value ? ".gz" : ""}`;
  const isDefaultDump = isSql && database === null && [undefined, defaultDatabase].includes(session.value?.database);
  const path = `db/backup?${format.value}${isCompressed.value ? "&compress" : ""}`;
  return (
    <>
      <h2>Backup{database !== null && ` of ${database}`}</h2>
      <p class="actions">
        {may("backup") && (
          <>
            <select
              aria-label="Format of the backup"
              onChange={({ currentTarget }) => {
                format.value = currentTarget.value;
              }}
            >
              {Object.entries(formats).map(([parameter, text]) => (
                <option key={parameter} value={parameter}>
                  {text}
                </option>
              ))}
            </select>
            <label class="check">
              <input
                type="checkbox"
                onChange={({ currentTarget }) => {
                  isCompressed.value = currentTarget.checked;
                }}
              />
              gzipped
            </label>
            <a
              class="plain"
              download={name}
              href={apiUrl.value + inDatabase(path, isDefaultDump ? defaultDatabase : database)}
            >
              Download
            </a>
          </>
        )}
        {may("load") && (
          <FileButton class="plain" take={takeBackup}>
            Restore from a file…
          </FileButton>
        )}
      </p>
      {isDefaultDump && <p>SQL text holds only the default database. A SQLite file also holds any named ones.</p>}
    </>
  );
}

function close(): void {
  backupFile.value = null;
}

async function restore({ file }: Backup): Promise<void> {
  const warning = await send("db/load", { body: file }, async (response) => {
    succeeded(resultsOf(JSON.parse((await response.text()) || "{}")));
    return response.headers.get("X-Quolite-Warning");
  }).catch((error) => {
    // A statement's error comes in the usual JSON.
    if (error instanceof Refusal && error.message.startsWith("{")) succeeded(resultsOf(JSON.parse(error.message)));
    throw error instanceof NoResponse ? new Error(unknownOutcome) : error;
  });
  close();
  notify(`Loaded ${file.name}${warning === null ? "" : `. Warning: ${warning}`}`, warning !== null);
  if (may("query")) await loadSchema().then(() => recount());
}

/** The question before a restore. An empty database takes a SQLite file without one. */
export function Restore({ backup }: { readonly backup: Backup }): VNode {
  const loading = useAction();
  const bar = useFirstFocus<HTMLDivElement>("button");
  const { file, kind } = backup;
  const count = tables.value?.length;
  useLayoutEffect(() => {
    if (kind === "database" && count === 0) loading.start(() => restore(backup));
  }, []);
  const named = `${file.name} (${sizeText(file.size)})`;
  const whole = `the whole database${database === null ? "" : ` ${database}`}${count ? `, with its ${counted(count, "table")},` : ""} on all nodes`;
  const questions = {
    database: `${named} replaces ${whole}.`,
    compressed: `If ${named} holds a SQLite file, it replaces ${whole}. If it holds SQL, that is run.`,
    sql: `This runs all statements of ${named}.`,
  };
  return (
    <div ref={bar}>
      <Proposal label="Restore" question={questions[kind]} statements={[]} fault={loading.fault} onEscape={close}>
        <Button isBusy={loading.isBusy} onClick={close}>
          Cancel
        </Button>
        <Button kind="danger" isBusy={loading.isBusy} onClick={() => loading.start(() => restore(backup))}>
          {loading.isBusy
            ? "Loading…"
            : kind === "database"
              ? "Replace the database"
              : kind === "sql"
                ? "Run the file"
                : "Load the file"}
        </Button>
      </Proposal>
    </div>
  );
}
