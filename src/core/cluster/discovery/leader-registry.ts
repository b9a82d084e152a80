import { type HttpClient, type HttpClientRequest, readResponse, type Timers, withTimeLimit } from "../../ports/mod.ts";

/** A cluster's leader as others find it. The names are rqlite's. */
export interface LeaderRecord {
  readonly id: string;
  /** URL of its HTTP API. */
  readonly api_addr: string;
  /** Address for other nodes. */
  readonly addr: string;
  /** Digest of the data directory ID of the node that is about to bootstrap the cluster. Absent once it reports as leader. */
  readonly founder?: string;
}

/** A key in a shared store that names the cluster's leader. All methods reject if the store is unreachable. */
export interface LeaderRegistry {
  /** Returns null if there is no leader yet. */
  read(): Promise<LeaderRecord | null>;
  /** Writes the record if there is none. Returns false if there is one. */
  claim(record: LeaderRecord): Promise<boolean>;
  write(record: LeaderRecord): Promise<void>;
}

export interface RegistryPorts {
  readonly httpClient: HttpClient;
  readonly timers: Timers;
}

const timeoutMs = 5_000;
const answerBytesMax = 1024 * 1024;

/** Sends a request to the store. Returns the status and the text. */
export function askStore(
  { httpClient, timers }: RegistryPorts,
  request: Omit<HttpClientRequest, "usesProxy">,
): Promise<{ readonly status: number; readonly text: string }> {
  return withTimeLimit(timers, timeoutMs, async (signal) => {
    const response = await httpClient.request({ ...request, usesProxy: true }, signal);
    const bytes = await readResponse(response, answerBytesMax);
    return { status: response.status, text: new TextDecoder().decode(bytes) };
  });
}

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Parses a base64-encoded record. Throws if it is invalid, since another application may be using the key. */
export function parseRecord(encoded: string): LeaderRecord {
  const bytes = Uint8Array.fromBase64(encoded);
  const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
  if (!isRecord(value) || typeof value.addr !== "string" || value.addr === "")
    throw new Error("the key has no leader's address");
  const text = (member: unknown): string => (typeof member === "string" ? member : "");
  return { id: text(value.id), api_addr: text(value.api_addr), addr: value.addr, founder: text(value.founder) };
}

/** Encodes a string as base64 of its UTF-8. */
export const toBase64 = (text: string): string => new TextEncoder().encode(text).toBase64();
