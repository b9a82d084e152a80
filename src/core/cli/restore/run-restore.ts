import { IdentityFile } from "../../backup/age/mod.ts";
import { noFilesError, ReplicaReader, RestoreProgress, type RestoreTarget } from "../../backup/log/mod.ts";
import { openStoreUrl } from "../../backup/objects/mod.ts";
import {
  createHasher,
  done,
  failed,
  fileNameError,
  friendlySize,
  messageOf,
  type Outcome,
  parentOf,
} from "../../base/mod.ts";
import { flagsText, parseFlags } from "../../config/mod.ts";
import {
  blockingFiles,
  type DatabaseOutput,
  databaseCompanions,
  type Files,
  type RuntimePorts,
} from "../../ports/mod.ts";
import { storeSources } from "../../server/mod.ts";
import { importFileChecks, type VerifiedFile } from "../../storage/background/mod.ts";
import { type LtxHeader, txidText } from "../../storage/ltx/mod.ts";
import { type RestoreCommand, restoreCommand, restoreOptions } from "./restore-options.ts";
import { isOnlyForLibsql, verifyBackup } from "./verify-backup.ts";

interface OutputFile {
  readonly draft: DatabaseOutput;
  /** Absolute. */
  readonly path: string;
  /** Whether a database of this name may be replaced. */
  readonly replaces: boolean;
  readonly skipsExisting: boolean;
}

const skipped = done("database already exists, skipping\n");

/** Returns an error if the directory of a new file is missing, or null. */
function missingDir(files: Files, path: string): string | null {
  const dir = parentOf(path);
  return files.exists(dir) ? null : `there is no directory ${dir}`;
}

/** Returns the command's outcome if a file is in the way of a new database, or null. Another restore may create one at any time. */
function obstacle(files: Files, { path, replaces, skipsExisting }: Omit<OutputFile, "draft">): Outcome<string> | null {
  const ending = ["", ...databaseCompanions].find((one) => files.exists(`${path}${one}`));
  if (ending === "" && skipsExisting) return skipped;
  return ending === undefined || replaces ? null : failed(`${path}${ending} exists; -force replaces it`);
}

/** Intervals between reports of the progress: for a person, and for a log. */
const terminalIntervalMs = 200;
const lineIntervalMs = 10_000;
const eraseLine = "\r\u001b[K";

/** Writes a database file from a replica, lists the replica's states, or verifies a backup. Returns the exit code. */
export async function runRestore(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const { process: system } = ports;
  const parsed = parseFlags(restoreOptions, args);
  const refuse = (fault: string): number => {
    system.writeError(`${fault} (quolite restore -h lists all flags)\n`);
    return 2;
  };
  if (!parsed.ok) {
    if (parsed.error.type === "error") return refuse(parsed.error.message);
    system.writeOut(`Usage: quolite restore [flags] URL\n\n${flagsText(restoreOptions)}`);
    return 0;
  }
  const command = restoreCommand(parsed.value);
  if (!command.ok) return refuse(command.error);
  const carriedOut = await carryOut(ports, command.value).catch((error: unknown) => failed(messageOf(error)));
  if (carriedOut.ok) system.writeOut(carriedOut.value);
  else system.writeError(`fatal: ${carriedOut.error}\n`);
  return carriedOut.ok ? 0 : 1;
}

/** Returns the text for the output. Rejects if the store or the disk fails. */
async function carryOut(
  ports: RuntimePorts,
  { url, target, output, replaces, database, identityFiles, verifies, skipsExisting, allowsNoReplica }: RestoreCommand,
): Promise<Outcome<string>> {
  const { process: system } = ports;
  if (skipsExisting && output !== null && ports.files.exists(output)) return skipped;
  const sources = storeSources(ports, blockingFiles(ports.files));
  const stopping = new AbortController();
  system.onSignal(() => stopping.abort(new Error("interrupted")));
  const identity = new IdentityFile(ports.files, "-identity", identityFiles);
  if (verifies) return verifyBackup(url, target, { ports, sources, identity, signal: stopping.signal });
  const place = openStoreUrl(url, sources);
  if (!place.ok) return place;
  const reader = new ReplicaReader(place.value, identity, await createHasher(), ports, stopping.signal);
  if (output === null) return listStates(reader, place.value.name);
  const outputs = await ports.loadOutputs();
  const path = system.resolvePath(output);
  const fault = fileNameError(path, system.os) ?? missingDir(ports.files, path);
  const file = { path, replaces, skipsExisting };
  const outcome = fault === null ? obstacle(ports.files, file) : failed(fault);
  if (outcome !== null) return outcome;
  const draft = outputs.replaceDatabase(path);
  let whole: Parameters<typeof restoreInto>[1] = null;
  try {
    if (database !== undefined) whole = { database, file: outputs.scratch(path) };
    const restored = await restoreInto({ ...file, draft }, whole, reader, target, ports);
    // A replica that is damaged, or of an older format, fails with another error.
    if (allowsNoReplica && !restored.ok && restored.error === noFilesError) return done("no matching backups found\n");
    return restored.ok ? restored : failed(`${place.value.name}: ${restored.error}`);
  } finally {
    draft.close();
    whole?.file.close();
  }
}

async function listStates(reader: ReplicaReader, name: string): Promise<Outcome<string>> {
  const states = await reader.states();
  if (states.length === 0) return failed(`${name} has no state that can be restored`);
  const lines = states.map(({ txid, timeMs }) => `${txidText(txid)}  ${new Date(timeMs).toISOString()}\n`);
  return done(`TXID              TIME\n${lines.join("")}`);
}

/** With `whole`, the replica goes to that file, and only its named database to the output. */
async function restoreInto(
  output: OutputFile,
  whole: { readonly database: string; readonly file: Pick<DatabaseOutput, "handle" | "close"> } | null,
  reader: ReplicaReader,
  target: RestoreTarget,
  { process: system, files, clock, entropy }: RuntimePorts,
): Promise<Outcome<string>> {
  const isTerminal = system.hasErrorTerminal();
  const say = (text: string): void => system.writeError(isTerminal ? `${eraseLine}${text}` : `${text}\n`);
  const progress = new RestoreProgress(clock, isTerminal ? terminalIntervalMs : lineIntervalMs, say);
  const { handle } = whole?.file ?? output.draft;
  const restored = await reader.restore(target, handle, progress);
  const wasm = await system.loadWasm();
  const { extractDatabase, verifyFile } = await importFileChecks();
  let written: Outcome<VerifiedFile> = restored.ok ? done({ file: handle, ...restored.value }) : restored;
  if (written.ok && whole !== null)
    written = await extractDatabase(written.value, whole.database, output.draft.handle, wasm, { clock, entropy });
  if (written.ok) say("checking the database");
  const checked = written.ok ? await verifyFile(written.value, wasm, { clock, entropy }) : written;
  if (isTerminal) system.writeError(eraseLine);
  if (!restored.ok) return restored;
  if (!written.ok) return written;
  if (!checked.ok && !isOnlyForLibsql(checked.error)) return failed(`the database is damaged: ${checked.error}`);
  if (!checked.ok) system.writeError(`warning: the database was not checked: ${checked.error}\n`);
  return finish(output, restored.value, written.value, { files, process: system });
}

/** Puts the database in place, unless one that may not be replaced has appeared meanwhile. Returns the text for the output. */
function finish(
  output: OutputFile,
  { last, timeMs, warning }: LtxHeader & { readonly warning?: string | undefined },
  { pageSize, pageCount }: VerifiedFile,
  { files, process: system }: Pick<RuntimePorts, "files" | "process">,
): Outcome<string> {
  const outcome = obstacle(files, output);
  if (outcome !== null) return outcome;
  output.draft.finish();
  if (warning !== undefined) system.writeError(`warning: ${warning}\n`);
  if (output.draft.isStdout) return done("");
  const state = `state ${txidText(last)} of ${new Date(timeMs).toISOString()}`;
  return done(`restored ${output.path}: ${state}, ${friendlySize(pageSize * pageCount)}\n`);
}
