import { expect, onTestFinished, test } from "vitest";
import { open } from "../../support/this-runtime.ts";

test("an idempotency key works as an option or a header, and a misplaced one is rejected instead of ignored", async () => {
  const db = await open({ memory: true, schema: "CREATE TABLE t(x)" });
  const fetch = (url: string, init: RequestInit) =>
    db.fetch(url, { ...init, headers: [...new Headers(init.headers), ["idempotency-key", "header"]] });
  const remote = await open({ url: "http://localhost:4001", fetch });
  onTestFinished(() => remote.close().then(() => db.close()));
  const insert = "INSERT INTO t VALUES('user:key')";
  await expect(db.batch([insert], { idempotencyKey: "k" } as never)).rejects.toThrow("is called key");
  await expect(Object(db).transaction(() => null, "immediate", { key: "k" })).rejects.toThrow("can't have a key");
  for (const _ of [1, 2]) await Promise.all([db.execute(insert, { key: "option" }), remote.execute(insert)]);
  expect(await db.query("SELECT * FROM t")).toHaveLength(2);
});
