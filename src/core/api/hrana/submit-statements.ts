/** `POST /`, libSQL's protocol from before Hrana. Its statements run as a Hrana batch, so they get the same rules and limits. */
import { Reservation } from "../../base/mod.ts";
import { delay } from "../../ports/mod.ts";
import { closeList, closeObject, JsonScanner, NotJson } from "../../sql/request/mod.ts";
import { bufferResponse, responseTooLarge } from "./response-text.ts";
import { errorResponse, type SubmitBody, submitBody } from "./submit-hrana.ts";

/** Limits on a body, and on results as Hrana's JSON, because the main thread converts both. */
export const statementsBytesMax = 16 * 1024 * 1024;
const valuesMax = 500_000;
const resultBytesMax = 32 * 1024 * 1024;
const bytesPerPause = 64 * 1024;
const expected = `expected {"statements":[…]} with at most ${statementsBytesMax} bytes and ${valuesMax} values, where each statement is "SQL" or {"q":"SQL","params":[…]}`;

class NoMemory extends Error {}

/** Reads JSON in pieces, between which the event loop runs. */
class Reader extends JsonScanner {
  pause = (): Promise<void> => Promise.resolve();
  #pausedAt = 0;

  /** Calls `read` for each item of an array or member of an object, and returns the results. The names are JSON. */
  async each(kind: "array" | "object", read: (name: string) => string | Promise<string>): Promise<string[]> {
    if (this.kind() !== kind) throw new NotJson();
    const [close, results] = [kind === "array" ? closeList : closeObject, [] as string[]];
    for (let more = this.enter(close); more; more = this.next(close)) {
      const name = kind === "object" ? this.raw() : String(results.length);
      if (kind === "object") this.readColon();
      const result = read(name);
      results.push(typeof result === "string" ? result : await result);
      if (this.at - this.#pausedAt < bytesPerPause) continue;
      this.#pausedAt = this.at;
      await this.pause();
    }
    return results;
  }

  raw(): string {
    this.peek();
    const start = this.at;
    this.skipValue();
    return this.textFrom(start);
  }

  skip(): string {
    this.skipValue();
    return "";
  }
}

/** Converts a parameter. Hrana's parser checks the result. */
function hranaValue(json: Reader): string {
  const [kind, raw] = [json.kind(), json.raw()];
  switch (kind) {
    case "null":
      return '{"type":"null"}';
    case "string":
      return `{"type":"text","value":${raw}}`;
    case "true":
    case "false":
      return `{"type":"integer","value":"${Number(kind === "true")}"}`;
    case "number":
      return json.isInteger && Math.abs(Number(raw)) <= 2 ** 63
        ? `{"type":"integer","value":"${raw}"}`
        : `{"type":"float","value":${raw}}`;
    case "object":
      return `{"type":"blob",${raw.slice(1)}`;
    case "array":
      throw new NotJson();
  }
}

/** As in libSQL's server, each statement runs if the one before has succeeded, and an error rolls back an explicit transaction. */
async function stepsOf(json: Reader, memory: Reservation): Promise<readonly string[]> {
  let valueCount = 0;
  const counted = (value: string): string => {
    if (++valueCount > valuesMax) throw new NotJson();
    // The text is copied twice, and each piece is an object on the heap.
    if (!memory.add(3 * value.length + 100)) throw new NoMemory();
    return value;
  };
  const member = async (name: string): Promise<string> => {
    if (name === '"q"') return `"sql":${json.raw()}`;
    if (name !== '"params"' || json.kind() === "null") return json.skip();
    if (json.kind() === "array") return `"args":[${await json.each("array", () => counted(hranaValue(json)))}]`;
    return `"named_args":[${await json.each("object", (key) => counted(`{"name":${key},"value":${hranaValue(json)}}`))}]`;
  };
  const step = async (place: string): Promise<string> => {
    const members = json.kind() === "string" ? [await member('"q"')] : await json.each("object", member);
    const condition = place === "0" ? null : `{"type":"ok","step":${Number(place) - 1}}`;
    return counted(`{"condition":${condition},"stmt":{${members.filter(Boolean)}}}`);
  };
  const lists: string[][] = [];
  await json.each("object", async (name) =>
    name === '"statements"' ? String(lists.push(await json.each("array", step))) : json.skip(),
  );
  const [steps] = lists;
  if (steps === undefined || lists.length > 1 || json.peek() !== -1) throw new NotJson();
  const conds = [{ type: "ok", step: steps.length - 1 }, { type: "is_autocommit" }];
  const rollback = { condition: { type: "not", cond: { type: "or", conds } }, stmt: { sql: "ROLLBACK" } };
  return steps.length === 0 ? steps : [...steps, JSON.stringify(rollback)];
}

function plainValue({ type, value, base64 }: Readonly<Record<string, unknown>>): string {
  if (type === "integer") return String(value);
  // A float stays recognizable, and an infinite one becomes null.
  const text = JSON.stringify(type === "blob" ? { base64 } : (value ?? null));
  return type === "float" && /^-?\d+$/.test(text) ? `${text}.0` : text;
}

/** Converts the response of the batch. */
async function resultsOf(json: Reader): Promise<string> {
  const member = async (name: string): Promise<string> => {
    if (name === '"rows"')
      return `"rows":[${await json.each("array", () => `[${JSON.parse(json.raw()).map(plainValue)}]`)}]`;
    if (name === '"cols"')
      return `"columns":${JSON.stringify(JSON.parse(json.raw()).map((column: { name: unknown }) => column.name))}`;
    return /^"(?:rows_|query_)/.test(name) ? `${name}:${json.raw()}` : json.skip();
  };
  const result = async (): Promise<string> =>
    json.kind() === "null" ? json.raw() : `{"results":{${(await json.each("object", member)).filter(Boolean)}}}`;
  let results: string[] = [];
  const error = (place: string): string => {
    const found = JSON.parse(json.raw());
    if (found !== null) results[Number(place)] = JSON.stringify({ error: found.message });
    return "";
  };
  const batch = async (name: string): Promise<string> => {
    if (name === '"step_results"') results = await json.each("array", result);
    else if (name === '"step_errors"') await json.each("array", error);
    else json.skip();
    return "";
  };
  await json.each("object", async () => String(await json.each("object", batch)));
  // The last step is the ROLLBACK.
  return `[${results.slice(0, -1)}]`;
}

export const submitStatements: SubmitBody = async (format, body, access, context) => {
  const readerOf = (bytes: Uint8Array): Reader =>
    Object.assign(new Reader(bytes), { pause: () => delay(context.config.timers, 0) });
  const memory = new Reservation(context.bodyMemory, access.parameters.database);
  try {
    if (body.length > statementsBytesMax) return errorResponse(400, expected);
    const steps = await stepsOf(readerOf(body), memory);
    const batch = new TextEncoder().encode(`{"batch":{"steps":[${steps}]},"check_syntax":true}`);
    const response = await submitBody(format, batch, access, context);
    if (response.status !== 200) return response;
    const json = await bufferResponse(response.body, memory, resultBytesMax);
    if (json !== null) return { ...response, body: await resultsOf(readerOf(json)) };
    const { message, code } = responseTooLarge(batch);
    return errorResponse(400, message, code);
  } catch (error) {
    if (error instanceof NotJson) return errorResponse(400, expected);
    if (error instanceof NoMemory) return errorResponse(503, "too many requests in progress");
    throw error;
  } finally {
    memory.resize(0);
  }
};
