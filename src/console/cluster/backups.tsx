/**
 * Restoring a backup. The question names everything that the file replaces, as the node has it at that moment. The answer holds only
 * for what was shown: if something has been added or removed since, the page asks again.
 */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { quoted } from "../../core/tabular/writing/mod.ts";
import { database, NoResponse, Refusal, send } from "../client/connection.ts";
import { may } from "../client/session.ts";
import { resultsOf, succeeded, unknownOutcome } from "../client/statements.ts";
import { type Backup, backupFile, dumpWith, takeBackup } from "../files/chosen-file.ts";
import { useAction } from "../parts/action.ts";
import { Button, FileButton } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { Proposal } from "../parts/proposal.tsx";
import { sizeText } from "../parts/wording.ts";
import { recount } from "../state/counts.ts";
import { complain, notify } from "../state/notice.ts";
import { loadSchema, tableNamed } from "../state/schema.ts";
import { BackupDownload } from "./backup-download.tsx";
import { type BackupKind, type Contents, restoreQuestion } from "./backup-texts.ts";
import { readContents } from "./contents.ts";

/** The controls that download a backup, or choose one to restore. */
export const Backups = (): VNode => (
  <div class="backups">
    <h2>Backup{database !== null && ` of ${database}`}</h2>
    {may("backup") && <BackupDownload />}
    {may("load") && (
      <p class="actions">
        <FileButton class="plain" take={takeBackup}>
          Restore from a file…
        </FileButton>
      </p>
    )}
  </div>
);

interface Answer {
  readonly label: string;
  /** The tables and views to drop before a dump creates its own. */
  readonly dropped: readonly string[];
}

/** While `contents` is null, this returns all possible answers, so that none appears later in the place of Cancel. */
function answersFor(kind: BackupKind, contents: Contents | null): readonly Answer[] {
  if (kind === "database") return [{ label: "Replace the database", dropped: [] }];
  const run = { label: "Run the file", dropped: [] };
  const replace = { label: "Replace the tables", dropped: contents?.tables ?? [] };
  return kind === "dump" && (contents === null || replace.dropped.length > 0) ? [run, replace] : [run];
}

const dropStatement = (name: string): string =>
  `DROP ${tableNamed(name)?.type === "view" ? "VIEW" : "TABLE"} IF EXISTS ${quoted(name)};\n`;

async function restore({ file }: Backup, { dropped }: Answer): Promise<void> {
  const body = dropped.length === 0 ? file : await dumpWith(file, dropped.map(dropStatement).join(""));
  const warning = await send("db/load", { body }, async (response) => {
    succeeded(resultsOf(JSON.parse((await response.text()) || "{}")));
    return response.headers.get("X-Quolite-Warning");
  }).catch((error) => {
    // A statement's error comes in the usual JSON.
    if (error instanceof Refusal && error.message.startsWith("{")) succeeded(resultsOf(JSON.parse(error.message)));
    throw error instanceof NoResponse ? new Error(unknownOutcome) : error;
  });
  notify(`Loaded ${file.name}${warning === null ? "" : `. Warning: ${warning}`}`, warning !== null);
  if (may("query")) loadSchema().then(() => recount(), complain);
}

/** The question before a restore. */
export function Restore({ backup }: { readonly backup: Backup }): VNode {
  const shown = useSignal<Contents | null>(null);
  const loading = useAction();
  const bar = useFirstFocus<HTMLDivElement>("button");
  const { file, kind } = backup;
  const named = `${file.name} (${sizeText(file.size)})`;
  const isOpen = (): boolean => backupFile.peek() === backup;

  function close(): void {
    if (isOpen()) backupFile.value = null;
  }
  async function look(): Promise<void> {
    shown.value = await readContents();
  }
  async function carryOut(answer: Answer): Promise<void> {
    const accepted = JSON.stringify(shown.peek());
    await look();
    if (JSON.stringify(shown.peek()) !== accepted)
      throw new Error("Nothing was loaded, because the database has changed meanwhile. Read the question again.");
    await restore(backup, answer);
    close();
  }
  /** The user may leave the view during a load, and must still learn of its failure. */
  function report(error: unknown): void {
    if (isOpen()) throw error;
    complain(error);
  }
  useEffect(() => {
    void look();
    return close;
  }, []);

  const contents = shown.value;
  return (
    <div ref={bar} class="restore">
      <Proposal
        label="Restore"
        question={contents === null ? `Checking what ${named} would replace…` : restoreQuestion(named, kind, contents)}
        statements={[]}
        fault={loading.fault}
        onEscape={() => loading.isBusy || close()}
      >
        <Button isBusy={loading.isBusy} onClick={close}>
          {loading.isBusy ? "Loading…" : "Cancel"}
        </Button>
        {answersFor(kind, contents).map((answer) => (
          <Button
            key={answer.label}
            kind="danger"
            isBusy={loading.isBusy || contents === null}
            onClick={() => loading.start(() => carryOut(answer).catch(report))}
          >
            {answer.label}
          </Button>
        ))}
      </Proposal>
    </div>
  );
}
