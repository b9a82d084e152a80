import { done, failed, type Outcome } from "../../base/mod.ts";
import { decodeBaton } from "./baton.ts";
import { BodyReader, InvalidBodyError, type ParseMemory, refuse } from "./body-reader.ts";
import { type HranaStream, newStream } from "./hrana-stream.ts";
import { readNamedValue, readValue } from "./hrana-values.ts";
import {
  asInt32,
  asString,
  asText,
  atList,
  deferred,
  isMissing,
  objectOf,
  partsOf,
  type Scalar,
  scalar,
  shown,
  wordOf,
} from "./json-members.ts";
import { NotJson, openObject } from "./json-scanner.ts";
import { utf8Of } from "./json-text.ts";
import {
  type HranaBody,
  type HranaCondition,
  type HranaRequest,
  type HranaStatement,
  type HranaStep,
  type Items,
  type ParsedStatement,
  type Statements,
  upToNul,
} from "./parsed-body.ts";
import { StoredTexts } from "./stored-text.ts";

const conditionDepthMax = 100;
/** Each request produces a result, so this bounds the size of even the smallest possible response. */
const requestsMax = 2_000_000;

/** The context in which a step or one of its conditions is parsed. */
interface Place {
  readonly texts: StoredTexts;
  readonly step: number;
  /** Nesting depth of the condition. */
  readonly depth: number;
}

/** The requests of a body, and how many SQL strings they run. */
interface Requests extends Pick<HranaBody, "isClosed" | "texts"> {
  readonly list: Iterable<HranaRequest>;
  readonly count: number;
}

/** Members that only some requests have (`deferred`). */
type Stmt = (() => HranaStatement) | null | undefined;
type Batch = (() => Items<HranaStep>) | null | undefined;

const bodyMembers = objectOf("the body", [
  ["baton", scalar],
  ["requests", deferred(readPipeline)],
  ["stmt", deferred(readStatement)],
  ["batch", deferred(readBatch)],
  ["check_syntax", scalar],
]);
const requestMembers = objectOf("a request", [
  ["type", wordOf("execute", "close", "batch", "sequence", "describe", "store_sql", "close_sql", "get_autocommit")],
  ["stmt", deferred(readStatement)],
  ["batch", deferred(readBatch)],
  ["sql", scalar],
  ["sql_id", scalar],
]);
const batchMembers = objectOf("batch", [["steps", readSteps]]);
const stepMembers = objectOf("a step", [
  ["condition", readCondition],
  ["stmt", (json, { texts }: Place) => readStatement(json, texts)],
]);
const conditionMembers = objectOf("a condition", [
  ["type", wordOf("ok", "error", "not", "and", "or", "is_autocommit")],
  ["step", scalar],
  ["cond", readCondition],
  ["conds", partsOf("conds", readCondition)],
]);
const statementMembers = objectOf("stmt", [
  ["sql", scalar],
  ["args", partsOf("args", readValue)],
  ["named_args", partsOf("named_args", readNamedValue)],
  ["want_rows", scalar],
  ["sql_id", scalar],
]);

/**
 * Parses the body of a pipeline or a cursor. The error is for `refusedBody`. `known` is the stream's state if a session
 * holds it, or null if the baton carries it. For `sharers`, see `parseBody`.
 */
export function parseHrana(
  form: HranaBody["form"],
  bytes: Uint8Array,
  known: HranaStream | null,
  memory: ParseMemory = {},
  sharers = 1,
): Outcome<HranaBody> {
  const json = new BodyReader(bytes, memory, sharers);
  try {
    const stored = new StoredTexts((known ?? newStream).texts);
    const members = json.peek() === openObject ? bodyMembers(json, stored) : json.skipValue();
    if (json.peek() >= 0) throw new NotJson();
    const [baton, requests, stmt, batch, checksSyntax] = members ?? refuse("the body must be an object");
    const stream = known ?? (isMissing(baton) ? newStream : streamOf(asText(baton, "baton")));
    // In the JSON, the baton may come after requests that use its stored SQL, so parse again.
    if (known === null && stream.texts.size > 0) return parseHrana(form, bytes, stream, memory, sharers);
    const { list, count, isClosed, texts } =
      form === "pipeline"
        ? (requests?.() ?? refuse("requests must be a list"))
        : onlyRequest(form, stmt, batch, stream);
    const statements = new StatementsOf(list, count);
    return done({ form, stream, requests: list, statements, checksSyntax: checksSyntax === true, isClosed, texts });
  } catch (error) {
    if (error instanceof InvalidBodyError) return failed(error.message);
    if (error instanceof NotJson) return failed("the body is not JSON in UTF-8");
    throw error;
  }
}

function streamOf(baton: string): HranaStream {
  const stream = decodeBaton(baton);
  return stream.ok ? stream.value : refuse(stream.error);
}

/** Returns the single request of a body that is not a pipeline. */
function onlyRequest(form: HranaBody["form"], stmt: Stmt, batch: Batch, { texts }: HranaStream): Requests {
  if (form === "single" && isMissing(stmt ?? batch)) refuse("stmt or batch is missing");
  const only = form === "single" && !isMissing(stmt) ? executeOf(stmt) : batchOf(batch);
  return { list: [only], count: countOf(only), isClosed: false, texts };
}

function readPipeline(json: BodyReader, before: StoredTexts): Requests {
  const texts = before.copy();
  let [count, isClosed] = [0, false];
  const check = (_: BodyReader, place: number): HranaRequest => {
    if (place === requestsMax)
      refuse(`a pipeline may have ${requestsMax} requests at most: send the rest in another one`);
    const request = readRequest(json, texts);
    if (isClosed) refuse("no request can follow close");
    isClosed = request.type === "close";
    count += countOf(request);
    return request;
  };
  const list = atList(json, "requests").readList(check, () => {
    const again = before.copy();
    return (reader) => readRequest(reader, again);
  });
  return { list, count, isClosed, texts: texts.byId };
}

/** Returns the number of SQL strings that a request runs. */
function countOf(request: HranaRequest): number {
  if (request.type === "batch") return request.steps.length;
  return request.type === "execute" || request.type === "sequence" ? 1 : 0;
}

/** Iterates over the SQL of a list of requests. */
class StatementsOf implements Statements {
  readonly length: number;
  readonly #requests: Iterable<HranaRequest>;

  constructor(requests: Iterable<HranaRequest>, length: number) {
    this.#requests = requests;
    this.length = length;
  }

  *[Symbol.iterator](): Generator<ParsedStatement> {
    for (const request of this.#requests) {
      if (request.type === "execute") yield request.statement;
      else if (request.type === "sequence") yield { sql: request.sql, parameters: [], nameError: null };
      else if (request.type === "batch") for (const { statement } of request.steps) yield statement;
    }
  }
}

function readRequest(json: BodyReader, texts: StoredTexts): HranaRequest {
  const [type, stmt, batch, sql, id] = requestMembers(json, texts);
  switch (type) {
    case "execute":
      return executeOf(stmt);
    case "batch":
      return batchOf(batch);
    case "sequence":
    case "describe":
      return { type, sql: sqlOf(sql, id, texts) };
    case "store_sql":
      return { type, error: texts.store(asInt32(id, "sql_id"), asText(sql, "sql")) };
    case "close_sql":
      texts.close(asInt32(id, "sql_id"));
      return { type };
    case "get_autocommit":
    case "close":
      return { type };
    default:
      return refuse(`unknown type of request: ${shown(type)}`);
  }
}

const executeOf = (stmt: Stmt): HranaRequest => ({
  type: "execute",
  statement: stmt?.() ?? refuse("stmt must be an object"),
});

const batchOf = (batch: Batch): HranaRequest => ({
  type: "batch",
  steps: batch?.() ?? refuse("batch must be an object"),
});

function readBatch(json: BodyReader, texts: StoredTexts): Items<HranaStep> {
  const [steps] = batchMembers(json, texts);
  return steps ?? refuse("steps must be a list");
}

function readSteps(json: BodyReader, stored: StoredTexts): Items<HranaStep> {
  // Copy the stored SQL, because the steps may be reparsed after later requests have changed it.
  const texts = stored.copy();
  return atList(json, "steps").readList((reader, step) => readStep(reader, { texts, step, depth: 0 }));
}

function readStep(json: BodyReader, place: Place): HranaStep {
  const [condition = null, stmt] = stepMembers(json, place);
  return { condition, statement: stmt ?? refuse("stmt must be an object") };
}

function readCondition(json: BodyReader, { texts, step: own, depth }: Place): HranaCondition {
  if (depth === conditionDepthMax) refuse(`a condition has more than ${conditionDepthMax} levels`);
  json.countPart();
  const [type, step, cond, conds] = conditionMembers(json, { texts, step: own, depth: depth + 1 });
  switch (type) {
    case "ok":
    case "error": {
      const earlier = asInt32(step, "the step of a condition");
      return earlier >= 0 && earlier < own ? { type, step: earlier } : refuse("a condition needs an earlier step");
    }
    case "not":
      return { type, condition: cond ?? refuse("a condition must be an object") };
    case "and":
    case "or":
      return { type, conditions: conds ?? refuse("conds must be a list") };
    case "is_autocommit":
      return { type: "is-autocommit" };
    default:
      return refuse(`unknown type of condition: ${shown(type)}`);
  }
}

function readStatement(json: BodyReader, texts: StoredTexts): HranaStatement {
  const [sql, args, named, wantsRows, id] = statementMembers(json, null);
  const parameters = named?.length ? [...(args ?? []), ...named] : (args ?? []);
  return { sql: sqlOf(sql, id, texts), parameters, nameError: null, wantsRows: wantsRows !== false };
}

/** Returns a statement's SQL, either given inline or stored under `sql_id`. */
function sqlOf(sql: Scalar, id: Scalar, texts: StoredTexts): Uint8Array {
  if (isMissing(sql) === isMissing(id)) refuse("a statement needs either sql or sql_id");
  if (isMissing(id)) return upToNul(utf8Of(asString(sql, "sql")));
  return texts.sql(asInt32(id, "sql_id")) ?? refuse(`no SQL text is stored as ${shown(id)}`);
}
