import type { PasswordChecked } from "../../auth/mod.ts";
import { AssertionError, createHasher, done, isPromise, type Verified } from "../../base/mod.ts";
import {
  DamageError,
  FileError,
  type FileReply,
  failureText,
  startFilesWorker,
  type Timers,
  type WorkerRole,
  type WorkerScope,
} from "../../ports/mod.ts";
import type { ModuleDescription, ScriptPlace, ScriptThreadData } from "../../sql/extensions/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { QueryLog, SlowLog, StatementCollector } from "../../sql/statistics/mod.ts";
import {
  type ExtractionData,
  type ExtractionReply,
  importBackgroundWorker,
  importExtraction,
} from "../background/mod.ts";
import type { BaseShape } from "../pages/mod.ts";
import type { InlineReader, InlineReaderOptions } from "../reader/mod.ts";
import { importInlineReader, importReaderWorker } from "../reader/mod.ts";
import type {
  BackgroundData,
  DataDirectory,
  DirPorts,
  EngineData,
  FromBackground,
  FromEngine,
  FromReader,
  ReaderData,
  SqliteData,
  StartScripts,
  StatementSettings,
  ToBackground,
} from "../work/mod.ts";
import { countCalls, handleMessage, ReportedCalls, type SharedCalls } from "../work/mod.ts";
import type { InlineWriter, InlineWriterOptions } from "../writer/mod.ts";
import { importEngineWorker, importInlineWriter } from "../writer/mod.ts";
import { pinDirectory } from "./pinned-directory.ts";
import { sqliteLoaders, type WorkerPorts } from "./sqlite-loaders.ts";

type FromWorker =
  FromEngine | FromReader | FromBackground | PasswordChecked | FileReply | ModuleDescription | ExtractionReply;
type ProgramPorts = WorkerPorts & { readonly timers: Pick<Timers, "after"> };
type InlinePorts = WorkerPorts & Pick<DirPorts, "collector">;
type StorageRole = Exclude<WorkerRole, "serving">;
type Post = (message: FromWorker, transfer?: readonly ArrayBuffer[]) => void;
/** Handles one message. If it throws or rejects, the thread handles no further messages. */
type Receive = (message: never) => unknown;

/** Threads without durable state, which the node can simply replace when they fail. */
const replaceable: readonly WorkerRole[] = ["reader", "passwords", "files", "modules", "scripts", "extraction"];

/**
 * The entry point of a worker thread. An unexpected error is reported once as `failed`, and the thread then ignores all
 * messages, because it must not write after a failed write. Replaceable threads, such as a reader whose SQLite has
 * crashed, call `end` instead, which by default throws and so ends the thread. Resolves once the start has ended.
 */
export function runWorker(
  scope: WorkerScope,
  ports: ProgramPorts,
  end: (error: unknown) => void = raise,
): Promise<void> {
  let hasFailed = false;
  const fail = (reason: string, isDamage: boolean): void => {
    if (!hasFailed) scope.post({ type: "failed", reason, ...(isDamage && { isDamage }) } satisfies FromWorker);
    hasFailed = true;
  };
  const judge = (error: unknown): void => {
    const isFinal = error instanceof FileError || error instanceof AssertionError;
    if (replaceable.includes(scope.role) && !isFinal) end(error);
    else fail(failureText(error), error instanceof DamageError);
  };
  const listen = (receive: Receive): void =>
    scope.onMessage((message) => {
      if (hasFailed) return;
      try {
        const work = receive(message as never);
        if (isPromise(work)) work.catch(judge);
      } catch (error) {
        judge(error);
      }
    });
  return programs[scope.role as StorageRole](scope, ports, (message, transfer) => scope.post(message, transfer)).then(
    (started) => {
      if (started.ok) listen(started.value);
      else fail(started.error, "isDamage" in started);
    },
    judge,
  );
}

function raise(error: unknown): never {
  throw error;
}

/** Preloads the engine's modules in a thread that was started before it has any work. */
export function prepareWorker(): void {
  const sqlite = import("../../sql/sqlite/mod.ts");
  // A failure is ignored here, because it is reported when the modules are used.
  Promise.all([sqlite, importEngineWorker()]).catch(() => undefined);
}

const importScriptWorker = async () => (await import("../../sql/extensions/mod.ts")).importScriptWorker();

/** The start function of each role. Each imports only its own worker's code, and the main thread imports none of it. */
const programs: Record<
  StorageRole,
  (scope: WorkerScope, ports: ProgramPorts, post: Post) => Promise<Verified<Receive>>
> = {
  engine: startEngine,
  reader: startReader,
  background: startBackground,
  passwords: async (_scope, _ports, post) => done(await (await import("../../auth/mod.ts")).startPasswordWorker(post)),
  files: async (_scope, { files }, post) => done(startFilesWorker(files, post)),
  modules: async (_scope, _ports, post) => {
    const { describeModule } = await importScriptWorker();
    return done(async (url: string) => post(await describeModule(url)));
  },
  extraction: async ({ data }, ports, post) => {
    const { startExtraction } = await importExtraction();
    return done(await startExtraction(data as ExtractionData, ports, post));
  },
  scripts: async ({ data }) => (await importScriptWorker()).runScripts(data as ScriptThreadData),
};

/** User-defined functions must run in a thread that can be terminated: a dedicated one, or a reader. */
function scriptPlace({ isThread, post }: WorkerScope, shared: SharedCalls | null = null): ScriptPlace {
  if (!isThread) return "here";
  const send = (message: FromReader | StartScripts): void => post(message);
  return {
    start: (data) => send({ type: "start-scripts", data }),
    calls: shared && new ReportedCalls(shared, () => send({ type: "calls-begin" })),
  };
}

function collectorOf(settings: StatementSettings, ports: ProgramPorts, post: Post): StatementCollector {
  const slowLog = new SlowLog(settings.slowMs, ports.clock);
  const queryLog = QueryLog.of(settings.queryLog, ports.timers, (note) => post({ type: "note", request: null, note }));
  return new StatementCollector(
    { ...ports, queryLog },
    (rows) => post({ type: "statements", rows }),
    slowLog,
    (request, note) => post({ type: "note", request, note }),
  );
}

const quotaPort = (post: (message: FromEngine) => void): Pick<DirPorts, "quotaReached"> => ({
  quotaReached: (database, bytesMax) => post({ type: "quota", database, bytesMax }),
});

async function startEngine(scope: WorkerScope, own: ProgramPorts, post: Post): Promise<Verified<Receive>> {
  const data = scope.data as EngineData;
  const ports = { ...own, ...quotaPort(post), files: countCalls(own.files, data.diskCalls) };
  const loadSqlite = sqliteLoaders(data, ports, scriptPlace(scope)).writer;
  const loading = loadSqlite();
  // Avoids an unhandled rejection until the promise is awaited below.
  loading.catch(() => undefined);
  const [hasher, { EngineWorker, openStorage }] = await Promise.all([createHasher(), importEngineWorker()]);
  const parts = { ...ports, ...data, files: await pinDirectory(ports.files, data), hasher, loadSqlite, post };
  const opened = openStorage(parts);
  if (!opened.ok) return opened;
  const worker = new EngineWorker(await loading, opened.value, { ...parts, collector: collectorOf(data, ports, post) });
  return done((message) => worker.receive(message));
}

async function startReader(scope: WorkerScope, ports: ProgramPorts, post: Post): Promise<Verified<Receive>> {
  const data = scope.data as ReaderData;
  const load = sqliteLoaders(data, ports, scriptPlace(scope, data.calls));
  const [sqlite, hasher, { ReaderWorker }] = await Promise.all([load.reader(), createHasher(), importReaderWorker()]);
  const parts = {
    ...ports,
    ...data,
    ...quotaPort(post),
    hasher,
    loadSqlite: load.reader,
    loadWriter: load.writer,
    post,
  };
  const worker = new ReaderWorker(sqlite, { ...parts, collector: collectorOf(data, ports, post) });
  return done((message) => worker.receive(message));
}

async function startBackground(scope: WorkerScope, ports: ProgramPorts, post: Post): Promise<Verified<Receive>> {
  const data = scope.data as BackgroundData;
  const [hasher, { backgroundWorker }] = await Promise.all([createHasher(), importBackgroundWorker()]);
  const loadSqlite = sqliteLoaders(data, ports, scriptPlace(scope)).reader;
  const handlers = backgroundWorker({
    ...ports,
    ...data,
    files: await pinDirectory(ports.files, data),
    hasher,
    loadSqlite,
    post,
  });
  return done((message: ToBackground) => handleMessage(handlers, message));
}

const inlineLoader = (data: SqliteData, ports: WorkerPorts): (() => Promise<Sqlite>) =>
  sqliteLoaders(data, ports, "nowhere").inline;

/** Loads the inline reader for short reads. The returned function starts it on the current database file. */
export async function loadInlineReader(
  data: InlineReaderOptions & SqliteData,
  ports: InlinePorts,
): Promise<(base: BaseShape) => InlineReader> {
  const load = inlineLoader(data, ports);
  const [sqlite, hasher, { InlineReader }] = await Promise.all([load(), createHasher(), importInlineReader()]);
  return (base) => new InlineReader(sqlite, { ...ports, ...data, hasher }, base);
}

/** Loads the inline writer into the main thread. `post` receives the messages that the engine thread would otherwise send. */
export async function loadInlineWriter(
  data: InlineWriterOptions & SqliteData & DataDirectory,
  ports: InlinePorts,
  post: (message: FromEngine) => void,
): Promise<InlineWriter> {
  const [hasher, { InlineWriter }] = await Promise.all([createHasher(), importInlineWriter()]);
  return new InlineWriter({
    ...ports,
    ...quotaPort(post),
    ...data,
    files: await pinDirectory(ports.files, data),
    hasher,
    post,
    loadSqlite: inlineLoader(data, ports),
  });
}
