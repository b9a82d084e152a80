import { copyFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { cachedDir, run } from "../../support/package-cache.ts";

const runMsMax = 600_000;

test.skipIf(!existsSync("/usr/include/sqlite3ext.h"))(
  "the zig command in docs/extensions.md compiles an extension that a node can load",
  { timeout: 2 * runMsMax },
  async () => {
    const zig = await cachedDir("ziglang-0.17.1", (dir) =>
      run(["python3", "-m", "pip", "install", "--no-compile", "--target", dir, "ziglang==0.17.1"], {}, dir, runMsMax),
    );
    const dir = workspace();
    for (const name of ["half.c", "allocator.c"]) copyFileSync(`test/fixtures/extensions/${name}`, join(dir, name));
    mkdirSync(join(dir, "sqlite"));
    for (const name of ["sqlite3.h", "sqlite3ext.h"]) copyFileSync(`/usr/include/${name}`, join(dir, "sqlite", name));
    const [command = ""] = /python3 -m ziglang cc .*?\n.*?\n/s.exec(readFileSync("docs/extensions.md", "utf8")) ?? [];
    await run(["sh", "-c", command], { PYTHONPATH: zig }, dir, runMsMax);

    const { url } = await startNode("bun", undefined, ["-extensions-path", join(dir, "half.wasm")]);
    expect(await post(url, "/db/query", ["SELECT half(5)"])).toContain("[[2.5]]");
  },
);
