import { AwsV4Signer } from "aws4fetch";
import type { AwsKeys } from "../../ports/mod.ts";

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

/** Percent-encodes everything but letters, digits and `-._~`. */
export const encodeText = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);

/** Returns a query string, sorted by name. */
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
  const digest = new Uint8Array(known ?? (await crypto.subtle.digest("SHA-256", body ?? new Uint8Array(0))));
  // `Headers` would quote the token in its own error.
  if (/[\r\n]/.test(sessionToken?.trim() ?? ""))
    throw new Error("the AWS session token must be one line, but has a line break");
  const signed = await new AwsV4Signer({
    accessKeyId,
    secretAccessKey,
    sessionToken: sessionToken ?? "",
    method,
    url: `http://${host}${path}?${queryOf(query)}`,
    headers: { ...headers, "x-amz-content-sha256": digest.toHex() },
    service: "s3",
    region,
    datetime: new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, ""),
    allHeaders: true,
  }).sign();
  // `URL` normalizes the host, and the header must be the one that was signed.
  return { ...Object.fromEntries(signed.headers), host: signed.url.host };
}
