/** Worker threads inherit the flags of the application that embeds the library. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import { expect, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { packaged } from "../../support/packaged.ts";
import { commandFor } from "../../support/server-process.ts";
import { isFullTier } from "../../support/tier.ts";

const [node = ""] = commandFor("node", "");
const library = packaged("node", "library");

/** Runs a command of `sh` in which `$APP` and the file `app.mjs` are a script that queries a database. */
function expectResult(command: string, from = library, cwd = workspace()): void {
  const app = `import("${from}").then(async ({ open }) => {
    const db = await open({ dir: "data" });
    console.log(JSON.stringify(await db.query("SELECT 42 AS n")));
    await db.close();
  })`;
  writeFileSync(join(cwd, "app.mjs"), app);
  for (const name of ["preload.cjs", ".env"]) writeFileSync(join(cwd, name), "");
  const options = { cwd, env: { ...process.env, APP: app }, encoding: "utf8", timeout: 60_000 } as const;
  const { status, stdout, stderr } = spawnSync("sh", ["-c", command.replace("node ", `"$0" `), node], options);
  expect(stdout, stderr).toContain('[{"n":42}]');
  expect(status, stderr).toBe(0);
}

const rarerCommands = [
  `node --input-type commonjs -p "$APP"`,
  `NODE_OPTIONS=--input-type=module node -e "$APP"`,
  "node --import ./preload.cjs --require ./preload.cjs --env-file=.env app.mjs",
  "node --inspect=127.0.0.1:0 --enable-source-maps app.mjs",
  "node --test app.mjs",
];

test.for([
  // A thread refuses V8's flags if they are passed to it explicitly.
  "node --input-type=module --max-old-space-size=500 < app.mjs",
  ...(isFullTier ? rarerCommands : []),
])("the embedded library works under %s", (command) => expectResult(command));

test("the embedded library works under --input-type=module when it is bundled into one file", () => {
  const dir = workspace();
  const outfile = join(dir, "bundle.mjs");
  buildSync({ entryPoints: [fileURLToPath(library)], bundle: true, platform: "node", format: "esm", outfile });
  expectResult(`node --input-type=module -e "$APP"`, pathToFileURL(outfile), dir);
});
