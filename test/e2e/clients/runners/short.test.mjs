/** A test that ends before the database's background work has begun. */
import { open } from "quolite";

const { test, expect } = globalThis;

test("a single read", async () => {
  const db = await open({ memory: true });
  expect(await db.query("SELECT 4 AS n")).toEqual([{ n: 4 }]);
  await db.close();
});
