/** Routes for the database as a whole: backups, loads and checkpoints. */

import { isBytes, protocolTexts } from "../../base/mod.ts";
import { gzip, reported } from "../../base/streams/mod.ts";
import { choiceOf, splitLoadWarning, unavailable } from "../../sql/results/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  beginsAsSqlite,
  contentTypes,
  emptyEnvelope,
  failureResponse,
  fileWarning,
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
  wrappedFileError,
  writeJson,
} from "../http/mod.ts";
import { loadWarning, needsCheck } from "./load-warning.ts";

/** `/db/backup`: streams the database, as a file or as SQL text. */
export const backup: ApiHandler = async (c) => {
  const { service, parameters, caller } = c.var;
  const { format, vacuum, tables, noleader, transferTimeoutMs: timeoutMs, redirect, compress } = parameters;
  if (vacuum && format !== "binary") return send(c, textError(400, "invalid backup format"));
  const { options, slotTimeoutMs } = parameters.requestOptions.query;
  const call = { ...choiceOf(options), format, vacuum, tables, noleader, timeoutMs, slotTimeoutMs, redirect };
  const reply = await service.backup(call, caller);
  if (reply.type !== "stream") return refuse(c, reply, { status: 500, message: protocolTexts.notOpen });
  const sent = untilRevoked(compress ? gzip(reply.body) : reply.body, c.var);
  const { body, ended } = reported(sent, (reason) => c.var.config.notice(`a backup is incomplete: ${reason}`));
  c.set("ended", ended);
  c.header("Content-Type", format.startsWith("sql") ? contentTypes.sql : contentTypes.binary);
  return c.body(body, 200, servedBy(reply.servedBy));
};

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
  if (head.length >= headBytes && beginsAsSqlite(head)) return loadFile(c, body);
  const wrapped = wrappedFileError(head);
  if (wrapped !== null) {
    body.cancel().catch(() => undefined);
    return send(c, textError(400, wrapped));
  }
  // SQL text becomes a single log entry, so it has to fit in memory.
  return useStream(
    body,
    config.bodyBytesMax,
    bodyMemory,
    c.var.parameters.database,
    async (sql) => {
      if (!sql.ok) return send(c, invalidBodyResponse(sql.error, config));
      // rqlite sends this JSON as text.
      c.header("Content-Type", contentTypes.text);
      const isChecked = needsCheck(sql.value);
      const response = await submit("load", "text", sql.value, c.var);
      // A failed statement has the status 200.
      const text = isBytes(response.body) ? new TextDecoder().decode(response.body) : "";
      const hasFailed = text.includes('"error":');
      if (hasFailed) c.set("details", { outcome: "error" });
      const warning = isChecked && response.status === 200 && !hasFailed ? await loadWarning(c.var) : null;
      if (warning !== null) config.notice(`warning: loaded SQL needs what the leader lacks: ${warning}`);
      const history = splitLoadWarning(text);
      if (history !== null) config.notice(`warning: ${history.warning}`);
      const warnings = [history?.warning, warning].filter(Boolean).join("; ");
      const headers = { ...response.headers, ...fileWarning(warnings || null) };
      return send(c, { ...response, body: history?.body ?? response.body, headers });
    },
    isCompressed ? 0 : Number(c.req.header("content-length") ?? 0),
  );
}

async function loadFile(c: ApiContext, body: ReadableStream<Uint8Array>): Promise<Response> {
  const { service, config, parameters, caller } = c.var;
  const { transferTimeoutMs: timeoutMs, redirect, timings, pretty } = parameters;
  const startedMs = config.clock.monotonicMs();
  const choice = choiceOf(parameters.requestOptions.load.options);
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
    const wrapped = wrappedFileError(head);
    return send(c, textError(400, `invalid SQLite data${wrapped === null ? "" : `: ${wrapped}`}`));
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
