/** Gives a node's `/openapi.json` to common tools: a validator, and a generator of clients. */
import { execFile } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, type TestContext, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { cachedDir } from "../../support/package-cache.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { npmInstall } from "./packages.ts";

const validator = ["@seriousme/openapi-schema-validator@2.11.0"];
const generator = ["openapi-typescript@7.13.0", "openapi-fetch@0.17.0", "typescript@5.9.3"];

/** Returns a project that has the packages, and a function that runs Node in it. Skips the test if they can't be installed. */
async function projectWith(packages: readonly string[], skip: TestContext["skip"]) {
  const installed = await cachedDir(packages.join("+"), (dir) => npmInstall(dir, packages)).catch((error) => {
    const reason = `${packages.join(", ")} can't be installed: ${messageOf(error)}`;
    console.warn(reason);
    return skip(reason);
  });
  const dir = workspace();
  symlinkSync(join(installed, "node_modules"), join(dir, "node_modules"));
  const node = (...args: string[]): Promise<string> =>
    promisify(execFile)(process.execPath, args, { cwd: dir }).then(
      ({ stdout }) => stdout,
      (error) => Promise.reject(new Error(`${error.stdout}${error.message}`)),
    );
  return { dir, node };
}

test.for(runtimesFor("deno"))("/openapi.json from a node on %s is valid OpenAPI 3.1", async (runtime, { skip }) => {
  const { dir, node } = await projectWith(validator, skip);
  const { url } = await startNode(runtime);
  writeFileSync(join(dir, "openapi.json"), await (await fetch(`${url}/openapi.json`)).text());
  const program = `import { Validator } from "@seriousme/openapi-schema-validator";
    const validator = new Validator();
    console.log(JSON.stringify({ ...(await validator.validate("openapi.json")), version: validator.version }));`;
  expect(JSON.parse(await node("--input-type=module", "-e", program))).toEqual({ valid: true, version: "3.1" });
});

test("a client generated from /openapi.json passes the type checker and runs the README's example", async ({
  skip,
}) => {
  const { dir, node } = await projectWith(generator, skip);
  const { url } = await startNode(anyRuntime);
  await node("node_modules/openapi-typescript/bin/cli.js", `${url}/openapi.json`, "-o", "quolite.d.ts");
  const [, program = ""] =
    /```ts\n(import createClient.*?)```/s.exec(readFileSync("docs/reference/http.md", "utf8")) ?? [];
  writeFileSync(join(dir, "example.mts"), program.replace("http://localhost:4001", url));
  // A flag is on whatever its value, so `false` must not compile.
  const mistake = `db.POST("/db/execute", { params: { query: { transaction: false } }, body: ["VACUUM"] });`;
  writeFileSync(join(dir, "mistake.mts"), program + mistake);
  const strict = ["--strict", "--noEmit", "--skipDefaultLibCheck", "--module", "nodenext", "--target", "es2022"];
  const errors = await node("node_modules/typescript/bin/tsc", ...strict, "example.mts", "mistake.mts").catch(
    messageOf,
  );
  expect(errors.match(/^.*error TS.*/gm)).toEqual([expect.stringMatching(/^mistake.*'false' is not assignable/)]);
  const printed = await node("example.mts");
  expect(printed).toContain("fiona");
  expect(readFileSync("README.md", "utf8")).toContain(`\`\`\`json\n${printed}\`\`\``);
});
