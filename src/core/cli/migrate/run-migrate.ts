import { done, messageOf } from "../../base/mod.ts";
import { connect, type Fetch } from "../../client/http/mod.ts";
import { bool, flagsText, type Option, type ParsedFlags, parseFlags, string, uint } from "../../config/mod.ts";
import type { ClientTls, HttpClient, RuntimePorts } from "../../ports/mod.ts";
import {
  connectionError,
  connectionOptions,
  databaseOf,
  readTls,
  readToken,
  tlsOfFlags,
  withScheme,
} from "../connection/mod.ts";
import { errorText, type MigrationJob, migrateDirectory } from "./migrate-directory.ts";
import { readDirectory } from "./step-files.ts";

/** These flags have no default, because 0 is a count like any other. */
const stepCount = (sentence: string): Option<bigint> => ({ ...uint(0n, "N", sentence), initialText: "" });

export const migrateOptions = {
  ...connectionOptions,
  prefix: string("", "TEXT", "Migrate all named databases whose names begin with TEXT."),
  all: bool(false, "Migrate all named databases."),
  template: string("", "NAME", "With -prefix or -all: migrate this database first, and stop if it fails."),
  baseline: stepCount("Number of steps that a database with tables, but without a record, has already had."),
  "dry-run": bool(false, "List the steps that are applied, pending or in conflict, and change nothing."),
  "out-of-order": bool(false, "Also apply new files that come before applied ones, as after a merge."),
  "allow-ahead": bool(false, "Accept a database that has had later steps too, as after a rolled-back deployment."),
  repair: stepCount("Record the first N files as applied without running them, as after a squash."),
  "lift-timeout": bool(false, "Let the steps exceed a database's timeout_ms. Needs the permission all."),
};

type Flags = ParsedFlags<typeof migrateOptions>;

const usage = `Usage: quolite migrate [flags] DIR\n\n${flagsText(migrateOptions)}`;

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
  const token = values.url.includes("@") ? done("") : readToken(system);
  const auth = (token.ok && token.value) || undefined;
  try {
    const steps = readDirectory(files, rest[0] ?? "");
    const fetch = fetchOver(ports.httpClient, readTls(files, tlsOfFlags(values)));
    if (!token.ok) throw new Error(token.error);
    const db = await connect({ clock, timers, entropy, fetch }, { url: values.url.split(",").map(withScheme), auth });
    return await migrateDirectory(ports, db, steps, jobOf(parsed.value)).finally(() => db.close());
  } catch (error) {
    system.writeError(`fatal: ${errorText(error)}${loginHint(error, values.url, auth)}\n`);
    return 1;
  }
}

function usageError({ values, given, rest }: Flags): string | null {
  const { prefix, all, template } = values;
  if (rest.length !== 1) return `expected one directory after all flags, found: ${rest.join(" ") || "none"}`;
  // An unset variable in a script must not select the default database.
  const empty = (["prefix", "template"] as const).find((name) => given.get(name)?.includes(""));
  if (empty !== undefined) return `-${empty} must not be empty`;
  if ([databaseOf(values), prefix, all].filter(Boolean).length > 1) return "expected only one of -db, -prefix and -all";
  return template !== "" && prefix === "" && !all ? "-template needs -prefix or -all" : connectionError(values, given);
}

function jobOf({ values, given }: Flags): MigrationJob {
  const count = (name: "baseline" | "repair"): number | undefined =>
    given.has(name) ? Number(values[name]) : undefined;
  const options = {
    baseline: count("baseline"),
    repair: count("repair"),
    outOfOrder: values["out-of-order"],
    allowAhead: values["allow-ahead"],
    dryRun: values["dry-run"],
    liftTimeout: values["lift-timeout"],
  };
  if (values.prefix === "" && !values.all) return { type: "one", name: databaseOf(values), options };
  return { type: "many", options: { ...options, prefix: values.prefix, template: values.template || undefined } };
}

function loginHint(error: unknown, url: string, token: string | undefined): string {
  const { code, stepLine } = Object(error);
  // `connect` gives all of its errors the same code.
  const isDenied = ["UNAUTHORIZED", "SQLITE_AUTH"].includes(code) || /^unauthorized(?::|$)/i.test(messageOf(error));
  if (!isDenied || stepLine !== undefined || url.includes("@")) return "";
  return token
    ? "\ncheck that the token in QUOLITE_TOKEN is valid and has the permissions"
    : "\nset QUOLITE_TOKEN, or put USER:PASSWORD@ into -url";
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
