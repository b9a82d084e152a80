import { createHasher, done, failed, type Outcome, parentOf } from "../../base/mod.ts";
import { FileError, type FileHandle, type Files, type RuntimePorts } from "../../ports/mod.ts";
import { allPackFunctions } from "../../sql/extensions/mod.ts";
import { type AddedFunction, loadSqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { vectorBuiltIns } from "../../sql/vectors/mod.ts";
import { findState, rebuildAll, type SalvagedState } from "../salvage/mod.ts";
import { emptyFirstPage, openNameless, scratchDisks } from "../work/mod.ts";
import { verifyAllDatabases } from "./verify-file.ts";

type SalvagePorts = Pick<RuntimePorts, "files" | "clock" | "entropy">;

export interface SalvageReport extends Pick<SalvagedState, "index" | "timeMs" | "findings"> {
  readonly damagedPages: number;
  readonly namedDatabases: number;
}

/**
 * Writes what can be saved of the data directory `dir` to the new SQLite file `path`, which appears only once it is verified and synced.
 * The error says why there is no file. Throws FileError.
 */
export async function salvageDir(
  ports: SalvagePorts,
  wasm: unknown,
  dir: string,
  path: string,
): Promise<Outcome<SalvageReport>> {
  const { files } = ports;
  const suffix = new Uint8Array(4);
  ports.entropy.fill(suffix);
  const partPath = `${path}.${new DataView(suffix.buffer).getUint32(0)}.part`;
  const found = findState(files, dir, await createHasher());
  if (!found.ok) return found;
  const state = found.value;
  try {
    const output = files.open(partPath, "create");
    const report = await writeState({ ports, wasm, output, scratchDir: parentOf(path) }, state).finally(() =>
      output.close(),
    );
    if (report.ok) publish(files, partPath, path);
    return report;
  } catch (error) {
    if (error instanceof SqliteCrash) return failed(error.message);
    throw error;
  } finally {
    state.close();
    files.remove(partPath);
  }
}

/** Uses no hard link, because the FAT file system of a USB stick has none. */
function publish(files: Files, partPath: string, path: string): void {
  if (files.exists(path)) throw new FileError("EEXIST", `${path} exists`);
  files.rename(partPath, path);
  files.syncDir(parentOf(path));
}

interface Job {
  readonly ports: SalvagePorts;
  readonly wasm: unknown;
  readonly output: FileHandle;
  readonly scratchDir: string;
}

async function writeState(job: Job, state: SalvagedState): Promise<Outcome<SalvageReport>> {
  const { pages, index, timeMs } = state;
  const isExact = pages.isProven && pages.lost.size === 0;
  if (isExact) copyPages(pages, job.output);
  const findings = [...state.findings, ...(isExact ? [] : await rebuild(job, pages))];
  const verified = await verifyAllDatabases(job.output, job.wasm, job.ports);
  if (verified.ok) {
    job.output.dataSync();
    return done({ index, timeMs, findings, damagedPages: pages.lost.size, namedDatabases: verified.value });
  }
  if (!pages.isProven) return verified;
  const doubt = `uncertain: any row may be missing or outdated, because pages with valid checksums are corrupt (${verified.error})`;
  return writeState(job, { ...state, pages: { ...pages, isProven: false }, findings: [...state.findings, doubt] });
}

function copyPages(pages: SalvagedState["pages"], output: FileHandle): void {
  const page = emptyFirstPage(pages.pageSize);
  output.writeAt(page, 0);
  for (let pgno = 1; pgno <= pages.pageCount; pgno++) {
    pages.readPage(pgno, page);
    output.writeAt(page, (pgno - 1) * page.length);
  }
}

/** The report names the functions that were called, because the node may have had its own functions of the same names. */
function recordingCalls(added: AddedFunction, called: Set<string>): AddedFunction {
  if (!("call" in added)) return added;
  return {
    ...added,
    call: (...args) => {
      called.add(added.name);
      return added.call(...args);
    },
  };
}

async function rebuild(
  { ports, wasm, output, scratchDir }: Job,
  pages: SalvagedState["pages"],
): Promise<readonly string[]> {
  const called = new Set<string>();
  const sqlite = await loadSqlite(wasm, {
    clock: ports.clock,
    entropy: ports.entropy,
    builtIns: vectorBuiltIns,
    functions: (await allPackFunctions()).map((added) => recordingCalls(added, called)),
    openScratchDisk: scratchDisks(ports, scratchDir),
    scratchBytesMax: Number.POSITIVE_INFINITY,
  });
  const scratch = openNameless(ports, scratchDir);
  try {
    const findings = rebuildAll(sqlite, pages, output, scratch);
    if (called.size === 0) return findings;
    const names = [...called].sort().join(", ");
    return [...findings, `rebuilt: indexes and generated columns that call ${names}, with the built-in function packs`];
  } finally {
    sqlite.abandon();
    scratch.close();
  }
}
