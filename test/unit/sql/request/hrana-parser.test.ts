import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeBaton, newStream, type Parameter, parseHrana } from "../../../../src/core/sql/request/mod.ts";
import { StorageClass } from "../../../../src/core/sql/sqlite/mod.ts";
import { anyCharacter } from "../../../support/characters.ts";
import { boundBytes } from "./parameter-bytes.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const notJson = "the body is not JSON in UTF-8";

/** Returns a parameter in the form in which a client sends it. */
function sentForm(parameter: Parameter): object {
  switch (parameter.class) {
    case StorageClass.integer:
      return { type: "integer", value: String(parameter.value) };
    case StorageClass.real:
      return { type: "float", value: parameter.value };
    case StorageClass.text:
      return { type: "text", value: decoder.decode(boundBytes(parameter)) };
    case StorageClass.blob:
      return { type: "blob", base64: Buffer.from(boundBytes(parameter)).toString("base64") };
    default:
      return { type: "null" };
  }
}

/** Returns the statements of a pipeline in the form in which a client sends them, or its error. */
function parse(body: string | Uint8Array): readonly object[] | string {
  const parsed = parseHrana("pipeline", typeof body === "string" ? encoder.encode(body) : body, null);
  if (!parsed.ok) return parsed.error;
  return Array.from(parsed.value.statements, ({ sql, parameters }) => ({
    sql: decoder.decode(sql),
    args: parameters.filter(({ name }) => name === null).map(sentForm),
    named_args: parameters.flatMap((each) => (each.name === null ? [] : [{ name: each.name, value: sentForm(each) }])),
  }));
}

const withRequest = (request: string): string => `{"requests":[${request}]}`;
const withStatement = (members: string): string => withRequest(`{"type":"execute","stmt":{${members}}}`);
const withValue = (value: string): string => withStatement(`"sql":"","args":[${value}]`);
const withCondition = (condition: string): string =>
  withRequest(`{"type":"batch","batch":{"steps":[{"stmt":{"sql":""}},{"condition":${condition},"stmt":{"sql":""}}]}}`);

/** Returns JSON with random whitespace, escapes, member order and unknown members. */
function spelt(json: unknown, roll: () => number): string {
  const blank = ["", "", " ", "\r\n\t"][roll() % 4];
  if (Array.isArray(json)) return `${blank}[${json.map((item) => spelt(item, roll)).join(",")}${blank}]`;
  if (typeof json === "string") {
    const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
    const characters = [...json].map((one) =>
      roll() % 9 === 0 ? one.replace(/./gs, escaped) : JSON.stringify(one).slice(1, -1).replace("/", "\\/"),
    );
    return `${blank}"${characters.join("")}"${blank}`;
  }
  if (typeof json !== "object" || json === null) return `${blank}${JSON.stringify(json)}${blank}`;
  const members = roll() % 3 === 0 ? [`"sq":[{"type":"x"},-1.5e3,true]`] : [];
  for (const [name, value] of Object.entries(json))
    members.splice(roll() % (members.length + 1), 0, `${spelt(name, roll)}:${spelt(value, roll)}`);
  return `${blank}{${members.join(",")}}${blank}`;
}

test("the Hrana parser returns the same statements regardless of whitespace, escapes and member order", async () => {
  const text = fc.string({ unit: anyCharacter });
  const sql = text.map((any) => any.replaceAll("\0", ""));
  const value = fc.oneof(
    fc.constant({ type: "null" }),
    fc.oneof(fc.integer(), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)).map((n) => ({ type: "integer", value: `${n}` })),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map((real) => ({ type: "float", value: real + 0 })),
    text.map((any) => ({ type: "text", value: any })),
    fc.uint8Array().map((bytes) => ({ type: "blob", base64: Buffer.from(bytes).toString("base64") })),
  );
  const short = { maxLength: 3 };
  const named = fc.array(fc.record({ name: text, value }), short);
  const statements = fc.array(fc.record({ sql, args: fc.array(value, short), named_args: named }), short);
  await fc.assert(
    fc.property(
      statements,
      statements,
      sql,
      fc.iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY }),
      (singles, steps, stored, rng) => {
        const requests = [
          ...singles.map((stmt) => ({ type: "execute", stmt })),
          { type: "batch", batch: { steps: steps.map((stmt) => ({ stmt, condition: { type: "is_autocommit" } })) } },
          { type: "sequence", sql: null, sql_id: 7 },
        ];
        const baton = encodeBaton({ ...newStream, texts: new Map([[7, stored]]) });
        const body = spelt({ baton, requests }, () => rng.next().value ?? 0);
        expect(parse(body)).toEqual([...singles, ...steps, { sql: stored, args: [], named_args: [] }]);
      },
    ),
    { numRuns: 300 },
  );
});

test("the Hrana parser reports invalid JSON exactly when JSON.parse throws", async () => {
  const start = encoder.encode(
    withStatement(String.raw`"sql":"é\n","x":[{},null,false],"args":[{"type":"float","value":-2.5e3}]`),
  );
  const byte = fc.oneof(fc.nat(255), fc.constantFrom(...encoder.encode('[]{},:"\\ 0')));
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(start.length - 1), byte), { maxLength: 3 }), (edits) => {
      const body = start.slice();
      for (const [at, other] of edits) body[at] = other;
      const byRuntime = (): unknown => JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
      if (parse(body) === notJson) expect(byRuntime).toThrow();
      else expect(byRuntime).not.toThrow();
    }),
    { numRuns: 1_500 },
  );
});

test("the Hrana parser agrees with JSON.parse on long strings with a quote, escape or control character", async () => {
  const run = fc.integer({ min: 60, max: 75 }).map((length) => "x!#[]~\u007f".repeat(11).slice(0, length));
  const other = fc.constantFrom('"', "\\", "\\n", "\u001f", "\0", "é", " ");
  await fc.assert(
    fc.property(run, other, run, (before, middle, after) => {
      const text = `"${before}${middle}${after}"`;
      const parsed = parse(withStatement(`"sql":${text}`));
      const byRuntime = (): unknown => JSON.parse(text);
      if (parsed === notJson) expect(byRuntime).toThrow();
      else expect(parsed).toMatchObject([{ sql: byRuntime() }]);
    }),
    { numRuns: 500 },
  );
});

test("the Hrana parser rounds decimals as Number() does", async () => {
  await fc.assert(
    fc.property(fc.stringMatching(/^-?(0|[1-9]\d{0,8})\.\d{1,9}$/), (decimal) => {
      const parsed = parse(withValue(`{"type":"float","value":${decimal}}`));
      expect(parsed).toMatchObject([{ args: [{ value: Number(decimal) }] }]);
    }),
    { numRuns: 500 },
  );
});

test("the Hrana parser accepts a base64 BLOB exactly when atob does", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(..."AQgw9+/== \n-") }), (base64) => {
      const parsed = parse(withValue(JSON.stringify({ type: "blob", base64 })));
      if (parsed === "a blob is not base64") expect(() => atob(base64)).toThrow();
      else expect(parsed).toMatchObject([{ args: [{ base64: btoa(atob(base64)) }] }]);
    }),
    { numRuns: 1_500 },
  );
});

test.each([
  ["[] x", notJson],
  ['{"requests":[]} x', notJson],
  ['{"requests":[1,x]}', notJson],
  ['{"baton":1,"requests":[1]}', "baton must be a string"],
  ['{"requests":[1],"baton":"x"}', "unknown baton"],
  ['{"requests":{}}', "requests must be a list"],
  [withRequest("null"), "a request must be an object"],
  [withRequest("{}"), "unknown type of request: undefined"],
  [withRequest('{"type":[]}'), "unknown type of request: a list or an object"],
  [withRequest('{"type":"execute"}'), "stmt must be an object"],
  [withRequest('{"stmt":1,"type":"execute"}'), "stmt must be an object"],
  [withRequest('{"type":"batch","batch":null}'), "batch must be an object"],
  [withRequest('{"type":"batch","batch":{}}'), "steps must be a list"],
  [withRequest('{"type":"batch","batch":{"steps":[[]]}}'), "a step must be an object"],
  [withRequest('{"type":"store_sql","sql_id":2147483648,"sql":""}'), "sql_id must be a 32-bit integer"],
  [withRequest('{"type":"store_sql","sql_id":1}'), "sql must be a string"],
  [withStatement('"sql":"","sql_id":1'), "a statement needs either sql or sql_id"],
  [withStatement('"sql_id":1e1'), "no SQL text is stored as 10"],
  [withStatement('"sql":"","args":{}'), "args must be a list"],
  [withStatement('"sql":"","named_args":[1]'), "a named argument must be an object"],
  [withStatement('"sql":"","named_args":[{"name":"a"}]'), "a value must be an object"],
  [withStatement('"sql":"","named_args":[{"value":{"type":"null"}}]'), "name must be a string"],
  [withValue('{"type":null}'), "unknown type of value: null"],
  [withValue('{"type":"integer","value":1.5}'), "not a 64-bit integer: 1.5"],
  [withValue('{"type":"integer","value":"-"}'), 'not a 64-bit integer: "-"'],
  [withValue('{"type":"integer","value":"1.0"}'), 'not a 64-bit integer: "1.0"'],
  [withValue('{"type":"float","value":"1"}'), "a float needs a finite number"],
  [withValue('{"type":"text","value":1}'), "a text must be a string"],
  [withValue('{"type":"blob"}'), "base64 must be a string"],
  [withCondition('{"type":"ok"}'), "the step of a condition must be a 32-bit integer"],
  [withCondition('{"type":"not"}'), "a condition must be an object"],
  [withCondition('{"type":"or"}'), "conds must be a list"],
  [withCondition('{"type":true}'), "unknown type of condition: true"],
])("the Hrana parser rejects %s with: %s", (body, error) => {
  expect(parse(body)).toBe(error);
});

test("a Hrana batch condition may be nested at most 100 levels deep", () => {
  const levels = (count: number): string =>
    withCondition(`${'{"type":"not","cond":'.repeat(count - 1)}{"type":"ok","step":0}${"}".repeat(count - 1)}`);
  expect(parse(levels(100))).toHaveLength(2);
  expect(parse(levels(101))).toBe("a condition has more than 100 levels");
});

test("the Hrana parser ignores invalid members that don't belong to the request's type", () => {
  expect(parse('{"stmt":1,"requests":[{"stmt":{},"batch":{"steps":[1]},"sql":[],"type":"close"}]}')).toEqual([]);
});

test("the Hrana parser returns SQL and values as views into a long body, even if they contain escapes", () => {
  const text = withValue(String.raw`{"type":"text","value":"a\nb"},{"type":"blob","base64":"\/w"}`);
  const body = encoder.encode(text.padStart(1001));
  const parsed = parseHrana("pipeline", body, null);
  const [statement] = parsed.ok ? parsed.value.statements : [];
  const views = [statement?.sql, ...(statement?.parameters ?? []).map(({ value }) => value)];
  expect(views.map((view) => view instanceof Uint8Array && view.buffer === body.buffer)).toEqual([true, true, true]);
});

test("a Hrana pipeline with more than two million requests is rejected", () => {
  const body = `{"requests":[${'{"type":"get_autocommit"},'.repeat(2_000_000)}{"type":"close"}]}`;
  expect(parse(body)).toBe("a pipeline may have 2000000 requests at most: send the rest in another one");
});

test("a forged baton with more stored SQL strings than a stream may hold is rejected", () => {
  const texts = new Map(Array.from({ length: 151 }, (_, id) => [id, "SELECT 1"]));
  expect(parse(JSON.stringify({ baton: encodeBaton({ ...newStream, texts }), requests: [] }))).toBe("unknown baton");
});
