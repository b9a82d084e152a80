import { hexOf } from "../../base/mod.ts";

/** Keys of an AWS user or role. */
export interface AwsKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Only for temporary keys. */
  readonly sessionToken: string | null;
}

interface UnsignedRequest {
  readonly method: string;
  readonly host: string;
  /** Percent-encoded. */
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array<ArrayBuffer> | null;
  /** SHA-256 of the body, if it is known already. */
  readonly digest?: ArrayBuffer | undefined;
}

/** Returns the host of one of Amazon's services in a region. */
export const awsHost = (service: "s3" | "sts", region: string): string =>
  `${service}.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;

const encoder = new TextEncoder();

/** Percent-encodes everything but letters, digits and `-._~`. */
export const encodeText = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);

/** Returns the query string in the canonical order that signatures require. */
export const queryOf = (query: UnsignedRequest["query"]): string =>
  Object.entries(query)
    .map(([name, value]) => `${encodeText(name)}=${encodeText(value)}`)
    .sort()
    .join("&");

/** Signs an S3 request and its body with AWS Signature Version 4, and returns its headers. `timeMs` is a Unix time. */
export async function signAws(
  { method, host, path, query, headers, body, digest: known }: UnsignedRequest,
  { accessKeyId, secretAccessKey, sessionToken }: AwsKeys,
  region: string,
  timeMs: number,
): Promise<Readonly<Record<string, string>>> {
  const time = new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "");
  const date = time.slice(0, 8);
  const digest = hex(known ?? (await crypto.subtle.digest("SHA-256", body ?? new Uint8Array(0))));
  const signed: Readonly<Record<string, string>> = {
    ...headers,
    host,
    "x-amz-content-sha256": digest,
    "x-amz-date": time,
    ...(sessionToken === null ? {} : { "x-amz-security-token": sessionToken }),
  };
  const names = Object.keys(signed).sort();
  const lines = names.map((name) => `${name}:${(signed[name] ?? "").trim().replace(/ +/g, " ")}\n`).join("");
  const canonical = [method, path, queryOf(query), lines, names.join(";"), digest].join("\n");
  const scope = `${date}/${region}/s3/aws4_request`;
  const text = `AWS4-HMAC-SHA256\n${time}\n${scope}\n${hex(await crypto.subtle.digest("SHA-256", encoder.encode(canonical)))}`;
  let key = await hmac(encoder.encode(`AWS4${secretAccessKey}`), date);
  for (const part of [region, "s3", "aws4_request", text]) key = await hmac(key, part);
  const credential = `Credential=${accessKeyId}/${scope}`;
  return {
    ...signed,
    authorization: `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=${names.join(";")}, Signature=${hex(key)}`,
  };
}

async function hmac(key: Uint8Array<ArrayBuffer> | ArrayBuffer, text: string): Promise<ArrayBuffer> {
  const imported = await crypto.subtle.importKey("raw", key, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  return crypto.subtle.sign("HMAC", imported, encoder.encode(text));
}

const hex = (bytes: ArrayBuffer): string => hexOf(new Uint8Array(bytes));
