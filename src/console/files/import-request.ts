/** The request of an import. Its idempotency key lets the page send it again when a node fails, without doubling any row. */
import { keyParameter, ticketRequest } from "../../core/client/protocol/mod.ts";
import { NoResponse, Refusal, send, sendOnce, sendWithRetries, slots } from "../client/connection.ts";
import { unknownOutcome } from "../client/statements.ts";

interface Report {
  readonly rows: number;
  readonly warnings: readonly string[];
}

const isOutage = (error: unknown): boolean =>
  error instanceof NoResponse || (error instanceof Refusal && [500, 503].includes(error.status));

/** Stores a file at most once. The node rolls the import back if `signal` aborts before the commit. */
export async function sendImport(file: File, query: URLSearchParams, signal: AbortSignal): Promise<Report> {
  await slots.refresh(() =>
    send("db/execute", { body: JSON.parse(ticketRequest()) }, (answer) => answer.text()).catch(String),
  );
  const path = `db/import?${query}&${keyParameter(slots.take())}`;
  const request = { body: file, signal };
  try {
    // The time for retries begins with the failure, because the first attempt may take minutes.
    return await sendOnce<Report>(path, request);
  } catch (error) {
    if (!isOutage(error)) throw error;
  }
  return sendWithRetries<Report>(path, request).catch((error) => {
    // Only a refusal of the file itself proves that the first attempt has stored nothing either.
    if (error instanceof Refusal && error.status === 400) throw error;
    throw new Error(error instanceof Refusal ? `${unknownOutcome}\n${error.message}` : unknownOutcome);
  });
}
