import { expect, onTestFinished, test } from "vitest";
import { open } from "../../this-runtime.ts";
import { close, execute, StreamClient } from "./stream-client.ts";

test("the log names each PRAGMA that can have no effect, once", async () => {
  const lines: string[] = [];
  const db = await open({ memory: true, log: (line) => lines.push(line) });
  onTestFinished(() => db.close());
  const send = (...requests: readonly object[]) => new StreamClient(db.fetch).send(...requests, close);
  const warnings = (): readonly string[] => lines.flatMap((line) => /PRAGMA (\w+) has no effect/.exec(line)?.[1] ?? []);
  await new StreamClient(db.fetch).send(execute("PRAGMA foreign_keys=OFF"));
  await send(execute("PRAGMA foreign_keys=OFF"), execute("CREATE TABLE kids(x)"));
  await send(execute("PRAGMA user_version=3"), execute("PRAGMA table_info(kids)"));
  expect(warnings()).toEqual([]);
  for (let times = 0; times < 2; times++) await send(execute("PRAGMA foreign_keys=OFF"));
  await send(execute("PRAGMA synchronous=OFF"), execute("SELECT 1"));
  const headers = { "content-type": "application/json" };
  await db.fetch("/db/execute", { method: "POST", headers, body: '["PRAGMA recursive_triggers=1"]' });
  expect(warnings()).toEqual(["foreign_keys", "synchronous", "recursive_triggers"]);
});
