/**
 * Clients of rqlite and libSQL for these tests. quolite does not depend on them. A test downloads them once into the user's cache
 * directory, and is skipped if the toolchain or the registry is missing.
 */
import { createHash } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cachedDir, run } from "../../support/package-cache.ts";

const programs = join(import.meta.dirname, "programs");

export interface ClientPackage {
  /** The package with its exact version. */
  readonly name: string;
  /** Changes with what `bring` installs. */
  readonly contents: string;
  /** Installs the package into a directory. */
  readonly bring: (dir: string) => Promise<void>;
  /** Returns the command for the program, given that directory. The nodes' URLs are appended. */
  readonly command: (dir: string) => readonly string[];
  /** Scheme of the URLs. */
  readonly scheme: "http:" | "ws:";
}

/** The same client over WebSockets. */
const overWebSockets = (client: ClientPackage): ClientPackage => ({ ...client, scheme: "ws:" });

/** Installs from npm with the dependencies of a fixed date. */
export async function npmInstall(
  dir: string,
  packages: readonly string[],
  before = "2026-12-01",
  timeoutMs?: number,
): Promise<void> {
  const quick = ["--fetch-retries=1", "--fetch-retry-mintimeout=1000", "--fetch-timeout=20000"];
  const plain = ["--no-package-lock", "--no-audit", "--ignore-scripts", `--before=${before}`, ...quick];
  await run(["npm", "install", "--prefix", dir, ...plain, ...packages], {}, dir, timeoutMs);
}

/** A client from npm. The program must lie beside the package to find it. */
const fromNpm = (name: string, program: string, ...undeclared: readonly string[]): ClientPackage => ({
  name,
  contents: undeclared.join(),
  scheme: "http:",
  bring: (dir) => npmInstall(dir, [name, ...undeclared]),
  command(dir) {
    cpSync(join(programs, program), join(dir, program));
    return [process.execPath, join(dir, program)];
  },
});

/** Installs from PyPI. */
const fromPip = (name: string, program: string, ...options: readonly string[]): ClientPackage => ({
  name,
  contents: options.join(),
  scheme: "http:",
  async bring(dir) {
    const quick = [...options, "--retries", "1", "--timeout", "20"];
    await run(["python3", "-m", "pip", "install", "--target", dir, ...quick, name]);
  },
  command: (dir) => ["env", `PYTHONPATH=${dir}`, "python3", join(programs, program)],
});

/** The part of `libsql-client`'s dependencies that it uses, in fixed versions. */
const aiohttp = [
  ...["--no-deps", "aiohttp==3.14.5", "aiohappyeyeballs==2.7.1", "aiosignal==1.4.0", "attrs==26.1.0"],
  ...["frozenlist==1.8.0", "idna==3.22", "multidict==7.2.1", "propcache==0.5.4", "yarl==1.25.1"],
  "typing-extensions==4.16.0",
];

const prisma = fromNpm("@prisma/client@7.10.1", "prisma.mjs", "prisma@7.10.1", "@prisma/adapter-libsql@7.10.0");

/** Clients that take minutes to install. */
const bigPackages: readonly ClientPackage[] = [
  {
    ...prisma,
    contents: prisma.contents + readFileSync(join(programs, "schema.prisma"), "utf8"),
    async bring(dir) {
      await prisma.bring(dir);
      cpSync(join(programs, "schema.prisma"), join(dir, "schema.prisma"));
      const generate = [process.execPath, join(dir, "node_modules/prisma/build/index.js"), "generate"];
      await run(generate, { CHECKPOINT_DISABLE: "1" }, dir);
    },
  },
];

export const clientPackages: readonly ClientPackage[] = [
  ...bigPackages,
  fromNpm("rqlite-js@2.5.7", "rqlite-js.mjs", "@babel/runtime@7.28.4"),
  fromNpm("@qualithm/rqlite-client@0.3.8", "rqlite-client.mjs"),
  fromNpm("@libsql/client@0.18.0", "libsql-client.mjs"),
  overWebSockets(fromNpm("@libsql/client@0.18.0", "libsql-client.mjs")),
  fromNpm("drizzle-orm@0.45.4", "drizzle.mjs", "@libsql/client@0.18.0"),
  fromNpm("kysely@0.28.20", "kysely.mjs", "@libsql/kysely-libsql@0.4.1"),
  fromNpm("@tursodatabase/serverless@1.4.1", "turso-serverless.mjs"),
  fromPip("pyrqlite==2.2.3", "python.py", "--no-deps"),
  fromPip("libsql-client==0.3.1", "libsql-client.py", ...aiohttp),
  overWebSockets(fromPip("libsql-client==0.3.1", "libsql-transactions.py", ...aiohttp)),
  {
    name: "gorqlite@7224ce2bd419",
    contents: readFileSync(join(programs, "gorqlite/main.go"), "utf8"),
    scheme: "http:",
    async bring(dir) {
      await run(["go", "build", "-o", dir, "."], { CGO_ENABLED: "0" }, join(programs, "gorqlite"));
    },
    command: (dir) => [join(dir, "gorqlite")],
  },
];

/** Returns the directory with the package. Throws the reason if it can't be installed. */
export function broughtPackage({ name, contents, bring }: ClientPackage): Promise<string> {
  const digest = createHash("sha256").update(contents);
  return cachedDir(`${name}-${digest.digest("hex").slice(0, 8)}`, bring);
}

/** Schema tools that change a column by dropping its table. */
export const rebuildingTools: readonly ClientPackage[] = [
  overWebSockets(fromNpm("knex@3.3.0", "knex.mjs", "@libsql/knex-libsql@0.1.0")),
  fromPip("alembic==1.20.1", "alembic-batch.py", "sqlalchemy==2.0.44", "sqlalchemy-libsql==0.2.0"),
];
