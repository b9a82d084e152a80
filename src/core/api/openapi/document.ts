import type { Permission } from "../../auth/mod.ts";
import type { JsonObject } from "../../base/mod.ts";
import { type Content, type Operation, operationsByTag, text } from "./operations.ts";
import { type ParameterKey, parameters } from "./parameters.ts";
import { schemas, string } from "./schemas.ts";

/** The part of the route table that the description needs. */
type Routes = Readonly<Record<string, Methods>>;
type Methods = Readonly<Record<string, { readonly permissions: readonly Permission[] | null }>>;

const overview = `quolite is a fault-tolerant SQL database with the HTTP API of rqlite. Send any request to any node.

- A statement that fails is not an HTTP error: the status is 200, and its entry in \`results\` has an \`error\`.
- A flag is on if its name is in the URL, whatever its value. Leave it out to turn it off.
- Durations are written \`500ms\`, \`10s\` or \`1m30s\`. Integers have up to 64 bits.
- Credentials are needed only if the node has users or a cluster key. The roles of a security requirement are permissions; \`all\` includes every other.
- Every path answers \`OPTIONS\`, and a \`GET\` with \`Upgrade: websocket\` opens a connection for libSQL's protocol.`;

const securitySchemes = {
  password: {
    type: "http",
    scheme: "basic",
    description: "A user in the file of `-auth`, or a token's name and secret.",
  },
  token: { type: "http", scheme: "bearer", description: "A token's secret, a JSON Web Token, or `name:password`." },
  login: { type: "apiKey", in: "cookie", name: "quolite-login-4001", description: "Its name has the node's port." },
};

const meanings: Readonly<Record<string, string>> = {
  200: "The request was handled.",
  201: "The database, lease or token was created.",
  204: "There was nothing new to write.",
  301: "Repeat the request at `Location`.",
  302: "Go to `Location`.",
  304: "The file still has the `ETag` in `If-None-Match`.",
  400: "The request is invalid.",
  401: "The credentials are missing or wrong, or lack a permission.",
  403: "The request came from a foreign web page.",
  404: "The database, lease, token, write, file or feature does not exist.",
  408: "The request timed out.",
  409: "A conflict: the transaction has ended, `seq` is wrong, the name is taken, or the database is full.",
  422: "The idempotency key was used for another request.",
  500: "The request failed. The text says why, and whether it may have been carried out.",
  501: "The request was not run, because its idempotency key can't be stored or tokens are off. The text says why.",
  503: "The node can't answer now, because it has no leader or has reached a limit. Retry after a second.",
  507: "Memory or disk is full.",
};

const location = { Location: { schema: string } };
const headers: JsonObject = { 301: location, 302: location, 503: { "Retry-After": { schema: string } } };

const response = (status: string, content: Content): JsonObject => ({
  description: meanings[status],
  headers: headers[status],
  content: Object.keys(content).length === 0 ? undefined : content,
});

/** Returns the contents of all responses by status. Most errors follow from what an operation takes. */
function contentsOf(operation: Operation, isGuarded: boolean): [string, Content][] {
  const { takes = [], body, ok, also, errors = text } = operation;
  const has = (...keys: readonly ParameterKey[]): boolean => keys.some((key) => takes.includes(key));
  return Object.entries({
    ...(ok !== null && { 200: ok }),
    ...(has("redirect") && { 301: {} }),
    400: errors,
    ...(isGuarded && { 401: errors }),
    403: text,
    ...(has("db", "db.dump", "name", "profile", "path") && { 404: errors }),
    ...(body !== undefined && { 408: text }),
    ...(has("tx", "tx.required", "mode") && { 409: text }),
    ...(has("Idempotency-Key") && { 409: errors, 422: errors, 501: errors }),
    500: errors,
    503: errors,
    ...also,
  });
}

function describe(operation: Operation, tag: string, needed: readonly Permission[], isHead: boolean): JsonObject {
  const { id, summary, note = "", takes = [], body, isBodyOptional = false } = operation;
  const isGuarded = needed.length > 0;
  const permissions = isGuarded ? `Permission: \`${needed.join("` and `")}\`.` : "";
  const responses = contentsOf(operation, isGuarded).map(([status, content]) => {
    const isCommon = content === text && Number(status) >= 400 && !isHead;
    return [status, isCommon ? { $ref: `#/components/responses/${status}` } : response(status, isHead ? {} : content)];
  });
  return {
    operationId: isHead ? `${id}Head` : id,
    tags: [tag],
    summary,
    description: `${permissions} ${note}`.trim() || undefined,
    parameters: takes.map((key) => ({ $ref: `#/components/parameters/${key}` })),
    requestBody: body && { required: !isBodyOptional, content: body },
    responses: Object.fromEntries(responses),
    // The empty requirement stands for a node without users.
    security: isGuarded ? [...Object.keys(securitySchemes).map((scheme) => ({ [scheme]: needed })), {}] : [],
  };
}

/** Returns the description of the routes, for `JSON.stringify`. Paths, methods and permissions come from `routes`. */
export function openApiDocument(routes: Routes, version: string, serverUrl: string): JsonObject {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [tag, operations] of Object.entries(operationsByTag)) {
    for (const [key, operation] of Object.entries(operations)) {
      const [method = "", path = ""] = key.split(" ");
      const methods = routes[path] ?? {};
      const route = methods[method] ?? methods["*"];
      if (route === undefined) throw new Error(`the route table has no ${key}`);
      const needed = route.permissions ?? operation.permissions ?? [];
      const template = path.replace("*", `{${operation.takes?.[0]?.split(".")[0]}}`);
      paths[template] = {
        ...paths[template],
        ...("*" in methods && { description: "All other methods do the same." }),
        [method.toLowerCase()]: describe(operation, tag, needed, false),
        ...(method === "GET" && "HEAD" in methods && { head: describe(operation, tag, needed, true) }),
      };
    }
  }
  const errors = Object.keys(meanings).filter((status) => Number(status) >= 400);
  const named = Object.entries(parameters).map(([key, parameter]) => [key, { name: key.split(".")[0], ...parameter }]);
  return {
    openapi: "3.1.0",
    info: { title: "quolite", version, description: overview, license: { name: "MIT", identifier: "MIT" } },
    servers: [{ url: serverUrl }],
    tags: Object.keys(operationsByTag).map((name) => ({ name })),
    paths,
    components: {
      schemas,
      parameters: Object.fromEntries(named),
      responses: Object.fromEntries(errors.map((status) => [status, response(status, text)])),
      securitySchemes,
    },
  };
}
