/** Tests the package's adapters with the real ORMs, on an embedded database and on a remote one. */
import { spawnSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { freePort } from "../../support/free-port.ts";
import { isFullTier } from "../../support/tier.ts";
import { application } from "./application.ts";

const modules = join(import.meta.dirname, "../../../node_modules");
const orms = [
  { name: "drizzle", packages: ["drizzle-orm@0.45.4"] },
  { name: "kysely", packages: ["kysely@0.29.10"] },
  // It takes minutes to install.
  ...(isFullTier ? [{ name: "prisma", packages: ["@prisma/client@7.10.1", "prisma@7.10.1"] }] : []),
];

test.for(orms)(
  "the $name adapter works with the real ORM, and its types compile",
  async ({ name, packages }, { skip }) => {
    const tempDir = await application(packages, "links").catch((error) =>
      skip(`${name} can't be had here: ${messageOf(error)}`),
    );
    onTestFinished(() => rmSync(tempDir, { recursive: true, force: true }));
    cpSync(join(import.meta.dirname, "adapters"), tempDir, { recursive: true });
    // With these, Prisma asks no server for news or for its engine of migrations.
    const env = { ...process.env, CHECKPOINT_DISABLE: "1", PRISMA_SCHEMA_ENGINE_BINARY: process.execPath };
    const run = (program: string, ...args: readonly string[]): string => {
      const { status, stdout, stderr } = spawnSync(program, args, {
        cwd: tempDir,
        env,
        encoding: "utf8",
        timeout: 200_000,
      });
      expect(status, stdout + stderr).toBe(0);
      return stdout;
    };
    if (name === "prisma") run(process.execPath, "node_modules/prisma/build/index.js", "generate");
    expect(run(process.execPath, `${name}.mjs`, String(await freePort()))).toBe("done\n");
    const options = "--noEmit --allowJs --checkJs --noImplicitAny false --skipLibCheck --allowImportingTsExtensions";
    const platform = ["--module", "nodenext", "--types", "node", "--typeRoots", join(modules, "@types")];
    run(join(modules, ".bin/tsc"), "--singleThreaded", ...options.split(" "), ...platform, `${name}.mjs`);
  },
);
