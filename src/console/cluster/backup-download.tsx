import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { defaultDatabase } from "../../core/client/protocol/mod.ts";
import { apiUrl, inDatabase, lacksMajority, send } from "../client/connection.ts";
import { download, downloadFrom } from "../files/download.ts";
import { useAction } from "../parts/action.ts";
import { Fault } from "../parts/controls.tsx";
import { sizeText } from "../parts/wording.ts";
import { cluster } from "../state/cluster.ts";
import { downloadText, emptyDumpRefusal, formatText } from "./backup-texts.ts";
import { namedDatabase, readContents } from "./contents.ts";

interface BackupRequest {
  readonly name: string;
  readonly path: string;
  readonly db: string | null;
  readonly isSql: boolean;
}

const formats = { "fmt=binary": "SQLite file", vacuum: "SQLite file without empty pages", "fmt=sql": "SQL text" };

/** The page receives a smaller backup itself, so that it can show why one has failed. The browser streams a larger one to disk. */
const receivedBytesMax = 200_000_000;

function requestOf(format: string, isCompressed: boolean): BackupRequest {
  const named = namedDatabase();
  const isSql = format === "fmt=sql";
  return {
    name: `${named ?? "backup"}.${isSql ? "sql" : "sqlite"}${isCompressed ? ".gz" : ""}`,
    path: `db/backup?${format}${isCompressed ? "&compress" : ""}`,
    db: named ?? (isSql ? defaultDatabase : null),
    isSql,
  };
}

const urlOf = ({ path, db }: BackupRequest): string => apiUrl.value + inDatabase(path, db);

/** Downloads a backup, and returns what it contains. */
async function save(request: BackupRequest): Promise<string> {
  const { name, path, db, isSql } = request;
  if (lacksMajority.peek()) throw new Error("A backup needs a majority of the nodes. Try again when they are back.");
  const contents = await readContents();
  const refusal = isSql ? emptyDumpRefusal(contents) : null;
  if (refusal !== null) throw new Error(refusal);
  if (cluster.peek()?.nodes.some((node) => (node.database_bytes ?? 0) > receivedBytesMax)) {
    downloadFrom(name, urlOf(request));
    return `Your browser is downloading ${downloadText(name, isSql, contents)}`;
  }
  const file = await send(path, { db, accept: "*/*" }, (response) => response.blob());
  download(name, [file]);
  return `Downloaded ${downloadText(`${name} (${sizeText(file.size)})`, isSql, contents)}`;
}

/** The controls that download a backup. */
export function BackupDownload(): VNode {
  const format = useSignal("fmt=binary");
  const isCompressed = useSignal(false);
  const outcome = useSignal("");
  const saving = useAction();
  const request = requestOf(format.value, isCompressed.value);
  return (
    <>
      <p class="actions">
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
          download={request.name}
          href={urlOf(request)}
          onClick={(event) => {
            event.preventDefault();
            saving.start(async () => {
              outcome.value = "";
              outcome.value = await save(request);
            });
          }}
        >
          Download
        </a>
      </p>
      <p class="quiet">{formatText(request.isSql, namedDatabase())}</p>
      <Fault text={saving.fault && `Nothing was downloaded. ${saving.fault}`} />
      <p role="status">{saving.isBusy ? "Downloading…" : outcome.value}</p>
    </>
  );
}
