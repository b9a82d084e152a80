import { messageOf } from "../../base/mod.ts";
import { connect, type Fetch } from "../../client/http/mod.ts";
import { bool, flagsText, type ParsedFlags, parseFlags, string, uint } from "../../config/mod.ts";
import type { ClientTls, HttpClient, RuntimePorts } from "../../ports/mod.ts";
import { readTls } from "../shell/mod.ts";
import { errorText, type MigrationJob, migrateDirectory } from "./migrate-directory.ts";
import { readDirectory } from "./step-files.ts";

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
  "dry-run": bool(false, "List the steps that are applied, pending or in conflict, and change nothing."),
  "out-of-order": bool(false, "Also apply new files that come before applied ones, as after a merge."),
  "allow-ahead": bool(false, "Accept a database that has had later steps too, as after a rolled-back deployment."),
  repair: uint(0n, "N", "Record the first N files as applied without running them, as after a squash."),
  "lift-timeout": bool(false, "Let the steps exceed a database's timeout_ms. Needs the permission all."),
  "ca-cert": string("", "FILE", "PEM file of the authorities that the nodes' certificates are checked against."),
  "client-cert": string("", "FILE", "PEM certificate to log in with."),
  "client-key": string("", "FILE", "PEM private key of -client-cert."),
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
  const token = values.url.includes("@") ? undefined : system.env("QUOLITE_TOKEN")?.trim();
  try {
    const directory = readDirectory(files, rest[0] ?? "");
    const pem = { caFile: values["ca-cert"], certFile: values["client-cert"], keyFile: values["client-key"] };
    const tls = readTls(files, { ...pem, scheme: /https:/i.test(values.url) ? "https" : "http", insecure: false });
    if (/[^ -~]/.test(token ?? "")) throw new Error("QUOLITE_TOKEN must be a single line of ASCII characters");
    const fetch = fetchOver(ports.httpClient, tls);
    const db = await connect({ clock, timers, entropy, fetch }, { url: values.url, auth: token });
    return await migrateDirectory(ports, db, directory, jobOf(parsed.value)).finally(() => db.close());
  } catch (error) {
    system.writeError(`fatal: ${errorText(error)}${loginHint(error, values.url, token)}\n`);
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
  if (values.prefix === "" && !values.all) return { type: "one", name: values.db, options };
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
