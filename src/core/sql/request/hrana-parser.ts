import { done, failed, isJsonObject, type JsonObject, type Outcome } from "../../base/mod.ts";
import { bytesOfBase64, collectAfter } from "../results/mod.ts";
import { StorageClass } from "../sqlite/mod.ts";
import type { HranaBody, HranaCondition, HranaRequest, HranaStatement, HranaStep } from "./hrana-body.ts";
import { decodeBaton, type HranaStream, newStream } from "./hrana-stream.ts";
import { type LongList, parseJson, parseLongJson } from "./long-json.ts";
import type { Parameter, ParsedStatement } from "./parsed-body.ts";
import { storeText } from "./stored-text.ts";

const conditionDepthMax = 100;
const int32Max = 2 ** 31;

const encoder = new TextEncoder();

/**
 * Parses the body of a pipeline or a cursor. The error is for a response with status 400. `stream` is the state of an open
 * transaction; null: the baton has the state. A body that `isLong` keeps nothing of its requests, and takes about 1.5 times as long.
 */
export function parseHrana(
  form: HranaBody["form"],
  bytes: Uint8Array,
  stream: HranaStream | null = null,
  isLong = false,
): Outcome<HranaBody> {
  let json: unknown;
  try {
    json = isLong ? parseLongJson(bytes) : parseJson(bytes);
  } catch {
    return failed("the body is not JSON in UTF-8");
  }
  return new HranaParser(form).parse(json, stream, isLong);
}

function* statementsOf(requests: Iterable<HranaRequest>): Generator<ParsedStatement> {
  for (const request of requests) {
    if (request.type === "execute") yield request.statement;
    else if (request.type === "sequence") yield { sql: request.sql, parameters: [], nameFault: null };
    else if (request.type === "batch") for (const { statement } of request.steps) yield statement;
  }
}

/** Parser of one body. Continues after an error with other values, and reports the first error at the end. */
class HranaParser {
  readonly #form: HranaBody["form"];
  #fault: string | null = null;
  #texts = new Map<number, string>();
  /** UTF-8 of the stored texts in use. A short body can use long ones very often. */
  readonly #storedSql = new Map<string, Uint8Array>();
  #isClosed = false;
  /** The last SQL text. The statements of a batch often have the same one. */
  #lastText = "";
  #lastSql: Uint8Array = noBytes;

  constructor(form: HranaBody["form"]) {
    this.#form = form;
  }

  /** Checks the whole body. */
  parse(json: unknown, known: HranaStream | null, isLong: boolean): Outcome<HranaBody> {
    const form = this.#form;
    const body = this.#object(json, "the body");
    const stream = known ?? this.#stream(body["baton"]);
    const first = this.#requests(body, stream);
    const requests = isLong ? { [Symbol.iterator]: () => new HranaParser(form).#requests(body, stream) } : [...first];
    let length = 0;
    if (isLong) for (const _ of statementsOf(first)) collectAfter(++length);
    if (this.#fault !== null) return failed(this.#fault);
    const statements = isLong
      ? { length, [Symbol.iterator]: () => statementsOf(requests) }
      : [...statementsOf(requests)];
    return done({ form, requests, statements, isClosed: this.#isClosed, stream, texts: this.#texts });
  }

  *#requests(body: JsonObject, stream: HranaStream): Generator<HranaRequest> {
    this.#texts = new Map(stream.texts);
    if (this.#form === "pipeline") {
      let followsClose = false;
      for (const json of this.#items(body["requests"], "requests")) {
        followsClose ||= this.#isClosed;
        yield this.#request(json);
      }
      if (followsClose) this.#reject("no request can follow close");
    } else if (this.#form === "single" && !isMissing(body["stmt"]))
      yield this.#request({ type: "execute", stmt: body["stmt"] });
    else {
      if (this.#form === "single" && isMissing(body["batch"])) this.#reject("stmt or batch is missing");
      yield this.#batch(body["batch"]);
    }
  }

  #stream(baton: unknown): HranaStream {
    if (isMissing(baton)) return newStream;
    const stream = decodeBaton(this.#text(baton, "baton"));
    if (stream.ok) return stream.value;
    this.#reject(stream.error);
    return newStream;
  }

  #request(json: unknown): HranaRequest {
    const request = this.#object(json, "a request");
    const { type } = request;
    switch (type) {
      case "execute":
        return { type, statement: this.#statement(request["stmt"]) };
      case "batch":
        return this.#batch(request["batch"]);
      case "sequence":
      case "describe":
        return { type, sql: this.#sql(request) };
      case "store_sql":
        return this.#storeText(request);
      case "close_sql":
        this.#texts.delete(this.#number(request["sql_id"], "sql_id"));
        return { type };
      case "get_autocommit":
      case "close":
        this.#isClosed ||= type === "close";
        return { type };
      default:
        this.#reject(`unknown type of request: ${shown(type)}`);
        return { type: "close" };
    }
  }

  #storeText(request: JsonObject): HranaRequest {
    const id = this.#number(request["sql_id"], "sql_id");
    const sql = this.#text(request["sql"], "sql");
    return { type: "store_sql", error: storeText(this.#texts, id, sql) };
  }

  #batch(json: unknown): HranaRequest {
    const { steps } = this.#object(json, "batch");
    if (isLongList(steps)) return { type: "batch", steps: { [Symbol.iterator]: () => this.#steps(steps) } };
    return { type: "batch", steps: this.#list(steps, "steps").map((step, place) => this.#step(step, place)) };
  }

  *#steps(steps: LongList): Generator<HranaStep> {
    let place = 0;
    for (const step of steps()) yield this.#step(step, place++);
  }

  #step(json: unknown, place: number): HranaStep {
    const { condition, stmt } = this.#object(json, "a step");
    return {
      condition: isMissing(condition) ? null : this.#condition(condition, place, conditionDepthMax),
      statement: this.#statement(stmt),
    };
  }

  /** Reads a condition of the step `place`. `depth` is the number of levels that it may have. */
  #condition(json: unknown, place: number, depth: number): HranaCondition {
    const { type, step, cond, conds } = this.#object(json, "a condition");
    if (depth === 0) this.#reject(`a condition has more than ${conditionDepthMax} levels`);
    else
      switch (type) {
        case "ok":
        case "error": {
          const earlier = this.#number(step, "the step of a condition");
          if (earlier < 0 || earlier >= place) this.#reject("a condition needs an earlier step");
          return { type, step: earlier };
        }
        case "not":
          return { type, condition: this.#condition(cond, place, depth - 1) };
        case "and":
        case "or":
          return {
            type,
            conditions: this.#list(conds, "conds").map((each) => this.#condition(each, place, depth - 1)),
          };
        case "is_autocommit":
          return { type: "is-autocommit" };
        default:
          this.#reject(`unknown type of condition: ${shown(type)}`);
      }
    return { type: "is-autocommit" };
  }

  #statement(json: unknown): HranaStatement {
    const statement = this.#object(json, "stmt");
    const { args, named_args: named, want_rows: wantsRows } = statement;
    const parameters: Parameter[] = [];
    if (!isMissing(args)) for (const value of this.#list(args, "args")) parameters.push(this.#value(value));
    if (!isMissing(named))
      for (const item of this.#list(named, "named_args")) {
        const argument = this.#object(item, "a named argument");
        parameters.push({ ...this.#value(argument["value"]), name: this.#text(argument["name"], "name") });
      }
    return { sql: this.#sql(statement), parameters, nameFault: null, wantsRows: wantsRows !== false };
  }

  /** Reads an SQL text, or finds the one that is stored under its number. */
  #sql({ sql, sql_id: id }: JsonObject): Uint8Array {
    if (isMissing(sql) === isMissing(id)) this.#reject("a statement needs either sql or sql_id");
    else if (!isMissing(sql)) return this.#encode(this.#text(sql, "sql"));
    else {
      const stored = this.#texts.get(this.#number(id, "sql_id"));
      if (stored !== undefined) return this.#encodeStored(stored);
      this.#reject(`no SQL text is stored as ${shown(id)}`);
    }
    return noBytes;
  }

  #encodeStored(text: string): Uint8Array {
    const sql = this.#storedSql.get(text) ?? this.#encode(text);
    this.#storedSql.set(text, sql);
    return sql;
  }

  /** SQLite reads a text up to its first U+0000 only. */
  #encode(text: string): Uint8Array {
    if (text !== this.#lastText) this.#lastSql = encoder.encode(text.split("\0", 1)[0]);
    this.#lastText = text;
    return this.#lastSql;
  }

  #value(json: unknown): Parameter {
    const { type, value, base64 } = this.#object(json, "a value");
    switch (type) {
      case "null":
        return nothing;
      case "integer":
        return { name: null, class: StorageClass.integer, value: this.#integer(value) };
      case "float":
        if (typeof value === "number" && Number.isFinite(value)) return { name: null, class: StorageClass.real, value };
        this.#reject("a float needs a finite number");
        return nothing;
      case "text":
        return { name: null, class: StorageClass.text, value: encoder.encode(this.#text(value, "a text")) };
      case "blob":
        return { name: null, class: StorageClass.blob, value: this.#bytes(this.#text(base64, "base64")) };
      default:
        this.#reject(`unknown type of value: ${shown(type)}`);
        return nothing;
    }
  }

  #integer(value: unknown): number | bigint {
    if (Number.isSafeInteger(value)) return Number(value);
    const integer = typeof value === "string" && /^-?\d{1,19}$/.test(value) ? BigInt(value) : null;
    if (integer !== null && BigInt.asIntN(64, integer) === integer) return integer;
    this.#reject(`not an integer of 64 bits: ${shown(value)}`);
    return 0;
  }

  #bytes(base64: string): Uint8Array {
    try {
      return bytesOfBase64(base64);
    } catch {
      this.#reject("a blob is not base64");
      return noBytes;
    }
  }

  #object(json: unknown, what: string): JsonObject {
    if (isJsonObject(json)) return json;
    this.#reject(`${what} must be an object`);
    return {};
  }

  #items(json: unknown, what: string): Iterable<unknown> {
    return isLongList(json) ? json() : this.#list(json, what);
  }

  #list(json: unknown, what: string): readonly unknown[] {
    if (Array.isArray(json)) return json;
    this.#reject(`${what} must be a list`);
    return [];
  }

  #text(json: unknown, what: string): string {
    if (typeof json === "string") return json;
    this.#reject(`${what} must be a string`);
    return "";
  }

  #number(json: unknown, what: string): number {
    if (typeof json === "number" && Number.isInteger(json) && json >= -int32Max && json < int32Max) return json;
    this.#reject(`${what} must be an integer of 32 bits`);
    return 0;
  }

  #reject(fault: string): void {
    this.#fault ??= fault;
  }
}

const noBytes = new Uint8Array(0);
const nothing: Parameter = { name: null, class: StorageClass.null, value: null };

const isMissing = (json: unknown): boolean => json === undefined || json === null;

/** Returns a value for an error message. Lists and objects may be too deep for `JSON.stringify`. */
const shown = (json: unknown): string => (json instanceof Object ? "a list or an object" : JSON.stringify(json));

const isLongList = (json: unknown): json is LongList => typeof json === "function";
