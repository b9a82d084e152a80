import { createHasher } from "../../base/mod.ts";
import type { IdempotencyKey } from "../../sql/results/mod.ts";
import {
  addedKey,
  type Choices,
  creationOf,
  InvalidFileError,
  planFor,
  type Reading,
  sourceOf,
  survey,
  type TableColumn,
} from "../../tabular/reading/mod.ts";
import {
  type ApiResponse,
  invalidBodyResponse,
  jsonResponse,
  type RouteContext,
  textError,
  unpack,
  withImportKey,
} from "../http/mod.ts";
import { ImportAbort, ImportBudget } from "./import-budget.ts";
import { choicesOf, pageOf } from "./import-options.ts";
import { ImportRequests } from "./import-requests.ts";
import { ReceivedFile } from "./received-file.ts";
import { TableWriter, type Target } from "./table-writer.ts";

/** A parsed line of JSON takes many times its length in memory. */
const linesInBodyLeast = 16;
/** Memory for the pieces of a file while it is received and read. */
const piecesBytes = 128 * 1024;
/** Size of the sample from which the column types of a large file are guessed in advance. */
const guessedBytes = 64 * 1024;

function targetOf(reading: Reading, table: string, existing: readonly TableColumn[]): Target {
  if (existing.length > 0) return { ...planFor(reading, table, existing), creation: null };
  // Another import may create the table meanwhile.
  return { ...reading, table, creation: creationOf({ ...reading, table }).replace("TABLE", "TABLE IF NOT EXISTS") };
}

async function store(
  file: ReceivedFile,
  query: URLSearchParams,
  choices: Choices,
  context: RouteContext,
  budget: ImportBudget,
  requests: ImportRequests,
): Promise<ApiResponse> {
  const { config, parameters } = context;
  const table = query.get("table") ?? "";
  const source = await sourceOf(file, budget);
  if (choices.isLossless && source !== file)
    throw new InvalidFileError("This is an Excel file, so leave out lossless.");
  const { page, remarks } = pageOf(source, query.get("sheet"));
  const writer = new TableWriter(config, budget, requests);
  const lengthMax = Math.floor(config.bodyBytesMax / linesInBodyLeast);
  async function guessTarget(): Promise<Target> {
    const start = file.subarray(0, guessedBytes);
    const sample = await budget.finish(survey(start.subarray(0, start.lastIndexOf(0x0a) + 1), choices, lengthMax));
    return targetOf(sample, table, await writer.columnsOf(table));
  }
  const mayDraft = source === file && (await writer.fitsSpareMemory(file.length));
  // The sample may end inside a quoted value. A real error recurs with the whole file.
  const guess = mayDraft ? await guessTarget().catch(() => null) : null;
  const statementCount = (): number => config.metrics.db.executions + config.metrics.db.requests;
  const countBefore = statementCount();
  const isIdle = (): boolean => statementCount() === countBefore;
  const work = survey(source, { ...choices, page }, lengthMax);
  const reading = await (guess === null ? budget.finish(work) : writer.draft(work, guess, isIdle));
  const wasIdle = isIdle();
  const existing = await writer.columnsOf(table);
  const created = existing.length === 0;
  const plan = targetOf(reading, table, existing);
  const types = new Map(existing.map(({ name, type }) => [name, type]));
  const all = [...(created ? addedKey(plan) : []), ...plan.columns];
  const columns = all.map(({ name, type }) => ({ name, type: types.get(name) ?? type }));
  const report = { table, created, rows: reading.rowCount, columns, warnings: [...remarks, ...plan.remarks] };
  if (created || reading.rowCount > 0) return jsonResponse(await writer.store(plan, file.length, wasIdle, report));
  return jsonResponse(JSON.stringify(report, null, parameters.pretty ? 4 : 0));
}

/** Returns a hash of the file, and of the parameters that decide what is stored. */
async function digestOf(file: ReceivedFile, query: URLSearchParams, budget: ImportBudget): Promise<string> {
  const { hash64 } = await createHasher();
  const choices = [...query].filter(([name]) => !/^(?:once|timeout|db_timeout|retries)$/.test(name));
  let digest = hash64(new TextEncoder().encode(JSON.stringify(choices.sort())));
  for (let at = 0; at < file.length; at += guessedBytes) {
    digest = hash64(file.subarray(at, at + guessedBytes), digest);
    if (budget.isPauseDue) await budget.pause();
  }
  return digest.toString(16);
}

async function receive(request: Request, context: RouteContext): Promise<ApiResponse> {
  const { config, bodyMemory, target, parameters } = context;
  const query = new URLSearchParams(target.rawQuery ?? "");
  if (!/^[^\0]+$/.test(query.get("table") ?? "")) return textError(400, "the parameter table is missing");
  if (parameters.baton !== null || parameters.queue)
    return textError(400, "an import is a transaction of its own: tx and queue can't be used");
  const choices = choicesOf(query);
  const unpacked = await unpack(request.body, 2, bodyMemory, config.gunzip);
  if (!unpacked.ok) return invalidBodyResponse(unpacked.error, config);
  const [file, budget] = [new ReceivedFile(context), new ImportBudget(context)];
  try {
    budget.take(Math.min(piecesBytes, config.bodyBytesMax / 8));
    await file.receive(unpacked.value, budget);
    const run = async (idempotencyKey?: IdempotencyKey): Promise<ApiResponse> => {
      const requests = new ImportRequests(context, budget, parameters.transferTimeoutMs);
      if (idempotencyKey !== undefined) await requests.useKey(idempotencyKey, await digestOf(file, query, budget));
      return store(file, query, choices, context, budget, requests);
    };
    return await withImportKey(request, query.get("once"), context, (idempotencyKey) =>
      run(idempotencyKey).catch(responseOf),
    );
  } finally {
    file.close();
    budget.release();
  }
}

function responseOf(error: unknown): ApiResponse {
  if (error instanceof ImportAbort) return error.response;
  if (error instanceof InvalidFileError) return textError(400, error.message);
  throw error;
}

/** Stores the file in a request's body in a table, all rows or none. */
export const importBody = (request: Request, context: RouteContext): Promise<ApiResponse> =>
  receive(request, context).catch(responseOf);
