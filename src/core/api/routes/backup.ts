/** Routes for the database as a whole: backups, loads and checkpoints. */

import {
  done,
  failed,
  foreignFileError,
  isBinary,
  isBytes,
  messageOf,
  type Outcome,
  protocolTexts,
} from "../../base/mod.ts";
import { gzip, peek, reported } from "../../base/streams/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { isUtf16, kindOf, splitLoadWarning, unavailable } from "../../sql/results/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type ApiResponse,
  beginsAsSqlite,
  contentTypes,
  emptyEnvelope,
  failureResponse,
  fileWarning,
  hasKeyHeader,
  invalidBodyResponse,
  refuse,
  requestTimeout,
  send,
  servedBy,
  submit,
  textError,
  type Unpacked,
  unpack,
  untilRevoked,
  useStream,
  withIdempotencyKey,
  writeJson,
} from "../http/mod.ts";
import { loadWarning, needsCheck } from "./load-warning.ts";

const { defaultDatabase, notDumped, partialDumpStart } = protocolTexts;
const decoder = new TextDecoder();

const lacksNamedDatabases = textError(
  400,
  `a SQL dump holds one database, but this cluster has named ones. Choose one with db=NAME or db=${defaultDatabase} (in the shell: .use NAME or .use ${defaultDatabase}), or take a backup as a file, which holds all of them`,
);

/** Refuses `db=(default)` where it can't be honoured. `isSql` is false for a database file. */
function defaultRefusal({ var: { parameters } }: ApiContext, isSql: boolean): ApiResponse | null {
  if (!parameters.namesDefault) return null;
  if (parameters.database !== null)
    return textError(400, `db=${defaultDatabase} can't be used, because this request is for ${parameters.database}`);
  const cause = "the default database's file contains all named databases";
  return isSql ? null : textError(400, `db=${defaultDatabase} works only with SQL text, because ${cause}: omit db`);
}

/** Fails if a dump that names no database says that it lacks some. Only the dump can tell, because this node's copy may be behind. */
async function wholeDump(dump: ReadableStream<Uint8Array>): Promise<Outcome<ReadableStream<Uint8Array>, ApiResponse>> {
  try {
    const { head, whole } = await peek(dump.getReader(), partialDumpStart.length);
    if (decoder.decode(head.subarray(0, partialDumpStart.length)) !== partialDumpStart) return done(whole);
    whole.cancel().catch(() => undefined);
    return failed(lacksNamedDatabases);
  } catch (error) {
    return failed(textError(500, messageOf(error)));
  }
}

/** `/db/backup`: streams the database, as a file or as SQL text. */
export const backup: ApiHandler = async (c) => {
  const { service, parameters, caller } = c.var;
  const { format, vacuum, tables, noleader, transferTimeoutMs: timeoutMs, redirect, compress } = parameters;
  if (vacuum && format !== "binary") return send(c, textError(400, "invalid backup format"));
  const isSql = format.startsWith("sql");
  const refusal = defaultRefusal(c, isSql);
  if (refusal !== null) return send(c, refusal);
  const { options, slotTimeoutMs } = parameters.requestOptions.query;
  const call = { ...options.target, format, vacuum, tables, noleader, timeoutMs, slotTimeoutMs, redirect };
  const reply = await service.backup(call, caller);
  if (reply.type === "text" && reply.message.startsWith(notDumped)) return send(c, textError(400, reply.message));
  if (reply.type !== "stream") return refuse(c, reply, { status: 500, message: protocolTexts.notOpen });
  // libSQL's clients name the default database in a header.
  const isChosen = parameters.database !== null || parameters.namesDefault || c.req.header("x-namespace") === "default";
  const checked = isSql && !isChosen ? await wholeDump(reply.body) : done(reply.body);
  if (!checked.ok) return send(c, checked.error);
  const sent = untilRevoked(compress ? gzip(checked.value) : checked.value, c.var, "backup");
  const { body, ended } = reported(sent, (reason) => c.var.config.notice(`a backup is incomplete: ${reason}`));
  c.set("ended", ended);
  c.header("Content-Type", isSql ? contentTypes.sql : contentTypes.binary);
  return c.body(body, 200, servedBy(reply.servedBy));
};

/** A file replaces the database with all of its keys, so nothing would show that it has been loaded. */
function keyRefusal(c: ApiContext): ApiResponse | null {
  if (!hasKeyHeader(c.req.raw)) return null;
  const message = "an idempotency key can't be used to load a SQLite file, which replaces all keys: leave the key out";
  return failureResponse({ code: "IDEMPOTENCY_UNSUPPORTED", message });
}

/** Returns why a file that doesn't begin as a database is no SQL text either, or null. */
function unloadableError(head: Uint8Array): string | null {
  const start = decoder.decode(head.subarray(0, 2000));
  // The strings of valid SQL may have any number of control characters.
  const isUnreadable = isBinary(start) && start.slice(0, -1).includes("\ufffd") && !isUtf16(head);
  const binary =
    "the file is binary, but not a SQLite database. If it is encrypted, as by SQLCipher, send a decrypted copy";
  return foreignFileError(head) ?? (isUnreadable ? binary : null);
}

/** One byte more than SQLite's magic string. */
const headBytes = 14;

/** `/db/load`: loads a SQLite file or runs SQL text, compressed or not. The format is detected from the content. */
export const load: ApiHandler = async (c) => {
  const { config, bodyMemory } = c.var;
  const unpacked = await unpack(c.req.raw.body, headBytes, bodyMemory, config.gunzip);
  if (!unpacked.ok) return send(c, invalidBodyResponse(unpacked.error, config));
  const response = await loadUnpacked(c, unpacked.value);
  return unpacked.value.isDamaged() ? send(c, invalidBodyResponse("damaged", config)) : response;
};

async function loadUnpacked(c: ApiContext, { head, body, isCompressed }: Unpacked): Promise<Response> {
  const { config, bodyMemory } = c.var;
  const isFile = head.length >= headBytes && beginsAsSqlite(head);
  const foreign = isFile ? null : unloadableError(head);
  const refusal =
    foreign === null ? (defaultRefusal(c, !isFile) ?? (isFile ? keyRefusal(c) : null)) : textError(400, foreign);
  if (refusal !== null) {
    body.cancel().catch(() => undefined);
    return send(c, refusal);
  }
  if (isFile) return loadFile(c, body);
  // SQL text becomes a single log entry, so it has to fit in memory.
  return useStream(
    body,
    config.bodyBytesMax,
    bodyMemory,
    c.var.parameters.database,
    (sql) => (sql.ok ? loadSql(c, sql.value) : send(c, invalidBodyResponse(sql.error, config))),
    isCompressed ? 0 : Number(c.req.header("content-length") ?? 0),
  );
}

/** Enough of a load's result to contain the key `error`, however long its message is. */
const resultHeadBytes = 4096;

/** Returns a response with its text, or with the beginning of that if the leader streams it. */
async function withText(response: ApiResponse): Promise<readonly [response: ApiResponse, text: string]> {
  const { body } = response;
  if (!(body instanceof ReadableStream)) return [response, isBytes(body) ? decoder.decode(body) : ""];
  const { head, whole } = await peek(body.getReader(), resultHeadBytes);
  return [{ ...response, body: whole }, decoder.decode(head)];
}

/** rqlite answers a failed load with 200, so that a script would go on as if the data were restored. The body is the same as rqlite's. */
function loadStatus({ status, headers, hasFailed }: ApiResponse, text: string): ApiResponse["status"] {
  // A dump that is cut off between two statements fails as a whole, but through no fault of the node.
  if (hasFailed === true && !text.includes(protocolTexts.uncommitted))
    return kindOf({ code: headers[protocolTexts.codeHeader] ?? "FAILED" }).status;
  return status === 200 && text.includes('"error":') ? 400 : status;
}

async function loadSql(c: ApiContext, sql: Uint8Array<ArrayBuffer>): Promise<Response> {
  const { config } = c.var;
  // A crash can leave a file with blocks of zeros. UTF-16 has zeros too, and a single NUL at the end only terminates a C string.
  const nulAt = isUtf16(sql) ? -1 : sql.subarray(0, -1).indexOf(0);
  if (nulAt >= 0)
    return send(
      c,
      textError(
        400,
        `nothing was loaded: the SQL text has a NUL at byte ${nulAt}, after which SQLite would ignore it. Check that the file is intact, and in UTF-8`,
      ),
    );
  // rqlite sends this JSON as text.
  c.header("Content-Type", contentTypes.text);
  const isChecked = needsCheck(sql);
  const submitted = withIdempotencyKey(c.req.raw, sql, c.var, (key) => submit(kinds.load.text, sql, c.var, key));
  const [response, text] = await withText(await submitted);
  const status = loadStatus(response, text);
  if (status !== response.status) c.set("details", { outcome: "error" });
  const warning = isChecked && status === 200 ? await loadWarning(c.var) : null;
  if (warning !== null) config.notice(`warning: loaded SQL needs what the leader lacks: ${warning}`);
  const history = isBytes(response.body) ? splitLoadWarning(text) : null;
  if (history !== null) config.notice(`warning: ${history.warning}`);
  const warnings = [history?.warning, warning].filter(Boolean).join("; ");
  const headers = { ...response.headers, ...fileWarning(warnings || null) };
  return send(c, { ...response, status, body: history?.body ?? response.body, headers });
}

async function loadFile(c: ApiContext, body: ReadableStream<Uint8Array>): Promise<Response> {
  const { service, config, parameters, caller } = c.var;
  const { transferTimeoutMs: timeoutMs, redirect, timings, pretty } = parameters;
  const startedMs = config.clock.monotonicMs();
  const choice = parameters.requestOptions.load.options.target;
  const reply = await service.loadFile({ ...choice, timeoutMs, redirect }, body, caller);
  switch (reply.type) {
    case "done": {
      const elapsedMs = timings ? config.clock.monotonicMs() - startedMs : null;
      c.header("Content-Type", contentTypes.text);
      return c.body(emptyEnvelope(null, elapsedMs, pretty), 200, {
        ...servedBy(reply.servedBy),
        ...fileWarning(reply.warning),
      });
    }
    case "no-leader":
      config.metrics.http.leader_not_found++;
      return send(c, failureResponse(unavailable("store not ready"), 500)); // 500 in rqlite too, not 503.
    default:
      return refuse(c, reply, { status: 500, message: protocolTexts.notOpen });
  }
}

/** How many leading bytes are needed to detect the format. */
const bootHeadBytes = 32;

/** `/boot`: loads a SQLite file, which may be compressed, into a single node. */
export const boot: ApiHandler = async (c) => {
  const { config, bodyMemory } = c.var;
  const refusal = keyRefusal(c);
  if (refusal !== null) return send(c, refusal);
  const unpacked = await unpack(c.req.raw.body, bootHeadBytes, bodyMemory, config.gunzip);
  if (!unpacked.ok) {
    if (unpacked.error === "timeout") return send(c, requestTimeout);
    return send(
      c,
      unpacked.error === "aborted" ? textError(503, "unexpected EOF") : invalidBodyResponse("damaged", config),
    );
  }
  const response = await bootFile(c, unpacked.value);
  return unpacked.value.isDamaged() ? send(c, invalidBodyResponse("damaged", config)) : response;
};

async function bootFile(c: ApiContext, { head, body }: Unpacked): Promise<Response> {
  const { service, caller } = c.var;
  if (head.length < bootHeadBytes) return send(c, textError(400, `invalid SQLite data: only ${head.length} bytes`));
  if (!beginsAsSqlite(head)) {
    body.cancel().catch(() => undefined);
    const foreign = unloadableError(head);
    return send(c, textError(400, `invalid SQLite data${foreign === null ? "" : `: ${foreign}`}`));
  }
  const reply = await service.boot(body, caller);
  if (reply.type === "done") return c.body(null, 200, fileWarning(reply.warning));
  if (reply.type === "no-leader") return send(c, textError(503, "not leader"));
  return refuse(c, reply);
}

/** `/snapshot`: takes a checkpoint and deletes old log segments. */
export const snapshot: ApiHandler = async (c) => {
  const reply = await c.var.service.snapshot();
  if (reply.type === "taken") return c.body(null);
  if (reply.type === "nothing-new") return c.body(null, 204);
  return refuse(c, reply);
};

/** `/reap`: merges old snapshots. Ignores `pretty`. */
export const reap: ApiHandler = async (c) => {
  const reply = await c.var.service.reap();
  if (reply.type !== "reaped") return refuse(c, reply);
  const counts = { snapshots_reaped: reply.snapshots, wals_checkpointed: reply.wals };
  return c.body(`${writeJson(counts, false)}\n`, 200, { "Content-Type": contentTypes.json });
};
