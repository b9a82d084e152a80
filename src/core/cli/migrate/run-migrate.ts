import { messageOf } from "../../base/mod.ts";
import { connect, type Fetch } from "../../client/http/mod.ts";
import type { Database, MigrationProgress } from "../../client/mod.ts";
import { bool, flagsText, type ParsedFlags, parseFlags, string, uint } from "../../config/mod.ts";
import type { ClientTls, HttpClient, RuntimePorts } from "../../ports/mod.ts";
import { readTls } from "../shell/mod.ts";
import { readStepFiles, type StepFile } from "./step-files.ts";

export const migrateOptions = {
  url: string(
    "http://localhost:4001",
    "URL,…",
    "Nodes, with USER:PASSWORD@ if needed. For a token, set QUOLITE_TOKEN.",
  ),
  db: string("", "NAME", "Migrate this named database instead of the default one."),
  prefix: string("", "TEXT", "Migrate all named databases whose names begin with TEXT."),
  all: bool(false, "Migrate all named databases."),
  template: string("", "NAME", "With -prefix or -all: migrate this database first, and stop if it fails."),
  baseline: uint(0n, "N", "Number of steps that a database with tables, but without a version, has already had."),
  "lift-timeout": bool(false, "Let the steps exceed a database's timeout_ms. Needs the permission all."),
  "ca-cert": string("", "FILE", "PEM file of the authorities that the nodes' certificates are checked against."),
  "client-cert": string("", "FILE", "PEM certificate to log in with."),
  "client-key": string("", "FILE", "PEM private key of -client-cert."),
};

type Flags = ParsedFlags<typeof migrateOptions>;

const usage = `Usage: quolite migrate [flags] DIR\n\n${flagsText(migrateOptions)}`;
const progressMs = { terminal: 100, log: 5_000 };

/** Applies the SQL files of a directory. Returns the exit code, which is 1 if any database has failed. */
export async function runMigrate(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const { process: system, files, clock, timers, entropy } = ports;
  const parsed = parseFlags(migrateOptions, args);
  const problem = parsed.ok ? usageError(parsed.value) : parsed.error.type === "error" ? parsed.error.message : null;
  if (!parsed.ok || problem !== null) {
    if (problem === null) system.writeOut(usage);
    else system.writeError(`${problem}\n`);
    return problem === null ? 0 : 2;
  }
  const { values, rest } = parsed.value;
  let steps: readonly StepFile[] = [];
  try {
    steps = readStepFiles(files, rest[0] ?? "");
    const pem = { caFile: values["ca-cert"], certFile: values["client-cert"], keyFile: values["client-key"] };
    const tls = readTls(files, { ...pem, scheme: /https:/i.test(values.url) ? "https" : "http", insecure: false });
    const auth = values.url.includes("@") ? undefined : system.env("QUOLITE_TOKEN")?.trim();
    const fetch = fetchOver(ports.httpClient, tls);
    const db = await connect({ clock, timers, entropy, fetch }, { url: values.url, auth });
    return await migrate(ports, db, steps, parsed.value).finally(() => db.close());
  } catch (error) {
    system.writeError(`fatal: ${errorText(error, steps)}\n`);
    return 1;
  }
}

function usageError({ values: { db, prefix, all, template }, given, rest }: Flags): string | null {
  if (rest.length !== 1) return `expected one directory after all flags, found: ${rest.join(" ") || "none"}`;
  // An unset variable in a script must not select the default database.
  const empty = (["db", "prefix", "template"] as const).find((name) => given.get(name)?.includes(""));
  if (empty !== undefined) return `-${empty} must not be empty`;
  if ([db, prefix, all].filter(Boolean).length > 1) return "expected only one of -db, -prefix and -all";
  return template !== "" && prefix === "" && !all ? "-template needs -prefix or -all" : null;
}

async function migrate(
  { process: system, clock }: RuntimePorts,
  db: Database,
  steps: readonly StepFile[],
  { values, given }: Flags,
): Promise<0 | 1> {
  const texts = steps.map(({ sql }) => sql);
  const baseline = given.has("baseline") ? Number(values.baseline) : undefined;
  const options = { baseline, liftTimeout: values["lift-timeout"] };
  if (values.prefix === "" && !values.all) {
    const { from, to } = await (values.db === "" ? db : db.database(values.db)).migrate(texts, options);
    system.writeOut(from === to ? `already at version ${to}\n` : `migrated from version ${from} to ${to}\n`);
    return 0;
  }
  // A new deployment has no tenants yet, which is no mistake.
  if (!(await hasTenant(db, values.prefix)) && (await hasTenant(db, "", values.template)))
    throw new Error(`there are named databases, but none whose name begins with "${values.prefix}"`);
  const isTerminal = system.hasErrorTerminal();
  let dueMs = 0;
  const onProgress = ({ migrated, failed, remaining }: MigrationProgress): void => {
    if (clock.monotonicMs() < dueMs) return;
    dueMs = clock.monotonicMs() + (isTerminal ? progressMs.terminal : progressMs.log);
    const line = `${migrated} migrated, ${failed} failed, ${remaining} remaining`;
    system.writeError(isTerminal ? `\r${line}\u001b[K` : `${line}\n`);
  };
  const { migrated, failed } = await db.databases
    .migrate(texts, { ...options, prefix: values.prefix, template: values.template || undefined, onProgress })
    .finally(() => isTerminal && system.writeError("\r\u001b[K"));
  for (const name of [...failed.keys()].sort()) system.writeError(`${name}: ${errorText(failed.get(name), steps)}\n`);
  system.writeOut(`${migrated} migrated to version ${steps.length}, ${failed.size} failed\n`);
  return failed.size === 0 ? 0 : 1;
}

async function hasTenant(db: Database, prefix: string, template?: string): Promise<boolean> {
  for await (const { name } of db.databases.list({ prefix })) if (name !== template) return true;
  return false;
}

function errorText(error: unknown, steps: readonly StepFile[]): string {
  const file = steps[Object(error).step - 1];
  return file === undefined ? messageOf(error) : `${file.path}: ${messageOf(error)}`;
}

const fetchOver =
  (client: HttpClient, tls: ClientTls | null): Fetch =>
  async (url, init) => {
    const request = new Request(url, init);
    const body = request.body && new Uint8Array(await request.arrayBuffer());
    const sent = { method: request.method, url, headers: Object.fromEntries(request.headers), body, tls };
    const response = await client.request({ ...sent, usesProxy: true }, init.signal ?? request.signal);
    return new Response(response.body, { status: response.status, headers: [...response.headers] });
  };
