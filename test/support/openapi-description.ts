/** Reads an OpenAPI description, and checks requests and responses against it. */
import { z } from "zod";
import { isJsonObject, type JsonObject } from "../../src/core/base/mod.ts";

type Content = Readonly<Record<string, { schema: JsonObject; example?: unknown; "x-itemSchema"?: JsonObject }>>;

export interface DescribedOperation {
  readonly method: string;
  readonly path: string;
  readonly operationId: string;
  readonly parameters: readonly { name: string; in: string; required?: boolean; schema: JsonObject }[];
  readonly requestBody?: { content: Content };
  readonly responses: Readonly<Record<string, { content?: Content }>>;
  readonly security: readonly Readonly<Record<string, readonly string[]>>[];
}

/** Returns the operations of a description, with all references resolved. */
export function operationsOf(json: string): readonly DescribedOperation[] {
  const { components } = JSON.parse(json);
  const resolve = (text: string): Record<string, never> =>
    JSON.parse(text, (_, value) => {
      const [, , kind = "", name = ""] = value?.$ref?.split("/") ?? [];
      return kind === "" ? value : resolve(JSON.stringify(components[kind][name]));
    });
  const paths: Record<string, Record<string, DescribedOperation>> = resolve(JSON.stringify(JSON.parse(json).paths));
  return Object.entries(paths).flatMap(([path, { description: _, ...methods }]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, method: method.toUpperCase(), path })),
  );
}

/** Throws unless the value fits the schema. It is stricter than the schema, because it refuses members that are not described. */
export function checkValue(schema: JsonObject, value: unknown): void {
  const strict = JSON.parse(JSON.stringify(schema), (_, part) => {
    if (!isJsonObject(part)) return part;
    // Zod's integers end at 2^53.
    if (part.type === "integer") return { ...part, type: "number", multipleOf: 1 };
    return "properties" in part ? { additionalProperties: false, ...part } : part;
  });
  const { error } = z.fromJSONSchema(strict).safeParse(value);
  if (error !== undefined) throw new Error(`${JSON.stringify(value).slice(0, 500)}\n${z.prettifyError(error)}`);
}

/** Throws unless the operation describes the status, the content type and the body of a response. */
export function checkResponse({ responses }: DescribedOperation, status: number, type: string, body: string): void {
  const response = responses[status];
  if (response === undefined) throw new Error(`the status ${status} is not described: ${body}`);
  const { content = {} } = response;
  if (body === "") return;
  const media = content[type] ?? content["*/*"];
  if (media === undefined) throw new Error(`the type "${type}" of the status ${status} is not described: ${body}`);
  const { schema, "x-itemSchema": item } = media;
  if (type === "application/json") checkValue(schema, JSON.parse(body));
  else if (isJsonObject(schema.contentSchema)) checkValue(schema.contentSchema, JSON.parse(body));
  else if (item !== undefined) for (const line of body.trim().split("\n")) checkValue(item, JSON.parse(line));
}
