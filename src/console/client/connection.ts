/** Requests to the page's node, or to another member once that node is gone. */
import { signal } from "@preact/signals";
import {
  attemptOfResponse,
  backoffMs,
  errorTextOf,
  explainedText,
  KeySlots,
  type NodeResponse,
  nextNode,
  sendIdempotent,
  withDatabase,
} from "../../core/client/protocol/mod.ts";
import { parseExact } from "../../core/tabular/writing/mod.ts";
import { trackedFetch } from "./link-activity.ts";

/** Root of the API that has served this page. */
export const homeUrl = new URL("..", location.href).href;

/** The named database of this page: `console/?db=NAME`. Null: the first one, or the only one that the user reaches. */
export const database = new URLSearchParams(location.search).get("db");

/** Returns a path of the API for a database, by default the page's. */
export const inDatabase = (path: string, db = database): string =>
  withDatabase(path, path.startsWith("db/") ? db : null);

/** Asks for the rules of quolite's own tools, such as foreign keys, on the routes that run SQL. Their paths all have parameters. */
const strictly = (path: string): string =>
  /^db\/(?:query|execute|request|transaction|watch|changes)\?/.test(path) ? `${path}&strict` : path;

/** Root of the API that gets the requests now. */
export const apiUrl = signal(homeUrl);

/** Whether the last request has got no answer. */
export const isLost = signal(false);

/** Whether the node has answered 401 since the session was read. */
export const wasDenied = signal(false);

/** Ends the repeatable requests to a node that the page has left. A node that hangs would never answer them. */
let leaving = new AbortController();

/** Whether the node reaches too few voters to have a leader. */
export const lacksMajority = signal(false);

/** Whether the user has chosen to read the node's own copy, which may be stale, until the majority is back. */
export const readsOwnCopy = signal(false);

function retryRequests(): void {
  leaving.abort(new NoResponse());
  leaving = new AbortController();
}

export function readOwnCopy(): void {
  readsOwnCopy.value = true;
  retryRequests();
}

export function setMajority(isThere: boolean): void {
  lacksMajority.value = !isThere;
  if (isThere) readsOwnCopy.value = false;
}

let spareUrls: readonly string[] = [];

/** Sets the roots of the members that may take over. */
export function setSpares(urls: readonly string[]): void {
  spareUrls = urls;
}

/** An answer with an error status. */
export class Refusal extends Error {
  readonly status: number;
  readonly response: NodeResponse;

  constructor(response: NodeResponse, text = response.text) {
    const { status } = response;
    super(errorTextOf(text).trim() || `The node answered with status ${status}.`);
    this.status = status;
    this.response = response;
  }
}

/** A request without a whole answer. It may have been carried out. */
export class NoResponse extends Error {
  constructor() {
    super("The node does not answer.");
  }
}

interface Request {
  readonly method?: "GET" | "POST" | "DELETE";
  /** A file is sent as it is, anything else as JSON. */
  readonly body?: unknown;
  /** Another database than the page's. Null is the default database. */
  readonly db?: string | null | undefined;
  readonly accept?: string;
  readonly signal?: AbortSignal | undefined;
}

const textResponse = async (response: Response): Promise<NodeResponse> => ({
  status: response.status,
  headers: response.headers,
  text: await response.text(),
});

function leave(url: string): void {
  if (apiUrl.peek() !== url) return;
  apiUrl.value = nextNode([...new Set([homeUrl, ...spareUrls])], url);
  isLost.value = true;
  if (apiUrl.peek() !== url) retryRequests();
}

/** Sends a request once, and reads its answer with `read`. After `NoResponse` the next request goes to another member. */
export async function send<T>(path: string, request: Request, read: (response: Response) => Promise<T>): Promise<T> {
  const { body, method = body === undefined ? "GET" : "POST", accept = "application/json", signal = null } = request;
  const isJson = body !== undefined && !(body instanceof Blob);
  const headers = { "X-Quolite-Console": "1", Accept: accept, ...(isJson && { "Content-Type": "application/json" }) };
  const content = body instanceof Blob ? body.slice() : isJson ? JSON.stringify(body) : null;
  const url = apiUrl.peek();
  try {
    // Without `no-store` a browser lets equal requests of several tabs wait for each other.
    const response = await trackedFetch(url + inDatabase(strictly(path), request.db), {
      method,
      headers,
      body: content,
      signal,
      cache: "no-store",
    });
    isLost.value = false;
    if (response.status === 401) wasDenied.value = true;
    if (response.ok) return await read(response);
    const refusal = await textResponse(response);
    throw new Refusal(refusal, method === "GET" || path.startsWith("db/query") ? refusal.text : explainedText(refusal));
  } catch (error) {
    const isSilence = error instanceof TypeError || (error instanceof DOMException && error.name === "TimeoutError");
    if (!isSilence) throw error;
    leave(url);
    throw new NoResponse();
  }
}

/** Sends a request once, and returns the JSON of its answer. */
export const sendOnce = <T>(path: string, request: Request = {}): Promise<T> =>
  send(path, request, async (response) => parseExact<T>((await response.text()) || "{}"));

export const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

const retryTimeoutMs = 15_000;

const isTransient = ({ status, response }: Refusal): boolean =>
  status === 408 || attemptOfResponse(response).type !== "refused";

/** Sends a request that does no harm twice. Repeats it while nodes are away or have no leader. */
export async function sendWithRetries<T>(path: string, request: Request = {}): Promise<T> {
  const isRead = /^db\/(?:query|tables)\b/.test(path);
  let endMs = performance.now() + retryTimeoutMs;
  for (let rounds = 0; ; rounds++) {
    try {
      const signal = AbortSignal.any([leaving.signal, request.signal ?? leaving.signal]);
      const level = isRead && readsOwnCopy.peek() ? `${path.includes("?") ? "&" : "?"}level=none` : "";
      return await sendOnce<T>(path + level, { ...request, signal });
    } catch (error) {
      // The page says why the read waits, so it need not give up.
      if (isRead && lacksMajority.peek()) endMs = performance.now() + retryTimeoutMs;
      const mayPass = error instanceof NoResponse || (error instanceof Refusal && isTransient(error));
      if (!mayPass || performance.now() > endMs) throw error;
    }
    await pause(backoffMs(rounds));
    request.signal?.throwIfAborted();
  }
}

export const slots: KeySlots = new KeySlots(() => crypto.getRandomValues(new Uint8Array(16)).toHex(), {
  nowMs: Date.now,
  monotonicMs: () => performance.now(),
});

/** Sends statements with an idempotency key, and repeats them while nodes are away. Throws NoResponse if their outcome stays unknown. */
export async function sendStatements<T>(path: string, statements: readonly string[], stop?: AbortSignal): Promise<T> {
  const json = JSON.stringify(statements);
  const end = await sendIdempotent<NodeResponse>(slots, json, {
    nodeCount: new Set([homeUrl, ...spareUrls]).size,
    retryMs: retryTimeoutMs,
    node: () => apiUrl.peek(),
    monotonicMs: () => performance.now(),
    isClosed: () => false,
    post(body) {
      const signal = body === json ? stop : AbortSignal.any([leaving.signal, stop ?? leaving.signal]);
      return send(path, { body: JSON.parse(body), signal }, textResponse).catch((error) => {
        if (error instanceof Refusal) return error.response;
        if (error instanceof NoResponse) return { type: "lost", reason: error.message } as const;
        throw error;
      });
    },
    prepareRetry: (rounds) => pause(backoffMs(rounds)),
  });
  switch (end.type) {
    case "unknown":
      throw new NoResponse();
    case "unavailable":
      throw new Error("The node does not answer, so nothing was changed.");
    case "response":
      if (end.response.status !== 200) throw new Refusal(end.response);
      return parseExact<T>(end.response.text);
  }
}
