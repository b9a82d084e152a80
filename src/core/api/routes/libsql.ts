/** The routes of libSQL's server besides Hrana. */
import { isJsonObject } from "../../base/mod.ts";
import { statementsBytesMax, submitHrana, submitStatements } from "../hrana/mod.ts";
import { type ApiHandler, parseJson, readBody, send, textError } from "../http/mod.ts";
import { backup } from "./backup.ts";
import { consoleRedirect } from "./console.ts";
import { bodyBytesMax, submitCommand } from "./databases.ts";

/** The most that is read of a body without valid credentials. */
const anonymousBytesMax = 8_192;
const lacksStatements = (body: Uint8Array): boolean =>
  !new TextDecoder().decode(body.subarray(0, statementsBytesMax)).includes('"statements"');

/** `POST /`: a list of statements. A body without one leads to the console, like every other method. */
export const plainStatements: ApiHandler = async (c, next) => {
  const redirect = consoleRedirect(302, "Found");
  // Only the headers may tell, because getting the body of a request with a token begins to read it.
  const length =
    c.req.header("content-length") ?? c.req.header("transfer-encoding") ?? c.req.header("content-type") ?? "0";
  if (length === "0") return redirect(c, next);
  let body: Uint8Array | undefined;
  const response = await submitHrana("single", c.req.raw, c.var, (format, bytes, access, context) => {
    body = bytes;
    return submitStatements(format, bytes, access, context);
  });
  if (response.status === 401 && body === undefined) {
    // The redirect needs no credentials.
    const read = await readBody(c.req.raw, anonymousBytesMax, c.var.bodyMemory);
    if (read.ok) body = read.value;
  }
  const isRefused = response.status === 400 || response.status === 401;
  return isRefused && body !== undefined && lacksStatements(body) ? redirect(c, next) : send(c, response);
};

/** `/version`: JDBC drivers read a name, a version number and a remark. */
export const version: ApiHandler = (c) => c.text(`quolite ${c.var.config.versionHeader.replace(/^v/, "")} (Hrana 3)`);

/** `/dump`: the database as SQL. */
export const dump: ApiHandler = (c, next) => {
  const format = c.req.query("preserve_row_ids") === "true" ? "sql-rowids" : "sql";
  c.set("parameters", { ...c.var.parameters, format });
  return backup(c, next);
};

const namespacePath = /^\/v1\/namespaces\/([^/]+)(?:\/(create)|\/fork\/([^/]+))?$/;
const sizePattern = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i?))?b?$/i;

/** Reads a size such as `1000`, `10mb` or `1.5 GiB`. */
function bytesOf(size: unknown): number {
  const [, count, unit = " ", binary] = sizePattern.exec(String(size)) ?? [];
  return Math.floor(Number(count) * (binary ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase()));
}

/** `POST /v1/namespaces/NAME/create`, `POST /v1/namespaces/NAME/fork/COPY` and `DELETE /v1/namespaces/NAME`. */
export const namespace: ApiHandler = async (c) => {
  const [, name, create, copy] = namespacePath.exec(c.var.target.path) ?? [];
  const isDrop = (create ?? copy) === undefined;
  if (name === undefined || isDrop !== (c.req.method === "DELETE"))
    return send(c, textError(404, "a namespace can only be created, forked and deleted"));
  if (name === "default" || copy === "default")
    return send(
      c,
      textError(400, "the default database can't be created, forked or deleted: use /db/backup and /db/load"),
    );
  const body = await readBody(c.req.raw, bodyBytesMax, c.var.bodyMemory);
  const parsed = body.ok && body.value.length > 0 ? parseJson(body.value) : { ...body, value: {} };
  if (!parsed.ok || !isJsonObject(parsed.value)) return send(c, textError(400, "the body must be a JSON object"));
  // Named databases can always attach each other.
  const allowed = create === undefined ? [] : ["max_db_size", "allow_attach"];
  const [unknown] =
    Object.entries(parsed.value).find(([key, value]) => value !== null && value !== false && !allowed.includes(key)) ??
    [];
  if (unknown !== undefined) return send(c, textError(400, `the option ${JSON.stringify(unknown)} is not supported`));
  if (isDrop) return submitCommand(c, { type: "drop", name }, {}, 200);
  const { max_db_size: size } = parsed.value;
  if (size && !sizePattern.test(String(size)))
    return send(c, textError(400, 'max_db_size must be a size such as "10mb"'));
  const limits = size ? { bytesMax: bytesOf(size) } : undefined;
  return submitCommand(c, { type: "create", name: copy ?? name, from: copy && name, limits }, {}, 200);
};
