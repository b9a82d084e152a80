import { expect, test, vi } from "vitest";
import { GroupEngine, ownSqlite } from "./group-fixture.ts";

test.each([
  ["open", 1],
  ["closed", 0],
])("a writer whose connection is %s opens %i when an idle node replaces its SQLite instance", async (state, count) => {
  const { writer } = new GroupEngine(await ownSqlite());
  const fresh = await ownSqlite();
  const openWriter = vi.spyOn(fresh, "openWriter");
  if (state === "closed") writer.close();
  writer.renewWarm(fresh);
  expect(openWriter).toHaveBeenCalledTimes(count);
});
