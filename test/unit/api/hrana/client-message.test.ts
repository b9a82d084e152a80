import { expect, test } from "vitest";
import { invalid, readMessage, withTexts } from "../../../../src/core/api/hrana/client-message.ts";

const noPause = async (): Promise<void> => undefined;
const mebibyteOf = (item: string): string => item.repeat(2 ** 20 / item.length);

test.each([
  ["an unknown array", `"x":[${mebibyteOf("[[]],")}0]`],
  ["an unknown object", `"x":{${mebibyteOf('"a":0,')}"a":0}`],
  ["unknown members", `${mebibyteOf('"\\n":0,')}"x":0`],
  ["repeated members", `${mebibyteOf('"request":{},')}"x":0`],
  ["an array in place of an ID", `"request":{"sql_id":[${mebibyteOf("0,")}0]}`],
  ["steps", `"request":{"batch":{"steps":[${mebibyteOf("{},")}0]}}`],
  ["parameters", `"request":{"stmt":{"args":[${mebibyteOf('{"type":"null"},')}0]}}`],
])("a WebSocket message with a mebibyte of %s is read in eight pieces", async (_, members) => {
  let pauses = 0;
  const message = await readMessage(Buffer.from(`{${members},"type":"last"}`), async () => void pauses++);
  expect(message?.type).toBe("last");
  expect(pauses).toBeOneOf([7, 8]);
});

test("a long WebSocket message is malformed if any of its pieces is, or if more follows it", async () => {
  const start = `{"x":[${mebibyteOf("0,")}`;
  for (const end of ["", "]}", "0}}", "0]}0"]) expect(await readMessage(Buffer.from(start + end), noPause)).toBeNull();
});

test("a WebSocket message yields the same request wherever a piece ends in it", async () => {
  const request =
    '{"stream_id":[1,{}],"batch":{"steps":[{},[],{"stmt":{"args":[{"sql_id":8}],"sql_id":7}}]},"type":"batch"}';
  for (let within = 0; within < request.length + 20; within++) {
    const text = `{${" ".repeat(128 * 1024 - within)}"request":${request},"request_id":3}`;
    expect(await readMessage(Buffer.from(text), noPause)).toEqual({
      request_id: 3,
      request: { type: "batch", stream_id: invalid, json: Buffer.from(request), textIds: new Set([7]) },
    });
  }
});

test("stored SQL is copied into a long request piece by piece", async () => {
  const steps = (stmt: object): object => ({ batch: { steps: Array(40).fill({ stmt: { ...stmt, args } }) } });
  const args = Array(2_000).fill({ type: "null" });
  let pauses = 0;
  const request = Buffer.from(JSON.stringify(steps({ sql_id: 1 })));
  const inlined = await withTexts(request, new Map([[1, "SELECT 'é'"]]), 10_000, async () => void pauses++);
  expect(JSON.parse(Buffer.from(inlined ?? []).toString())).toEqual(steps({ sql_id: null, sql: "SELECT 'é'" }));
  expect(pauses).toBe(9);
});
