/** A call's body in JSON, for answers that may exceed a frame and to which later releases may add fields. */
import type { CallBody } from "./call-types.ts";

export const jsonBody = (value: object): Uint8Array<ArrayBuffer> => new TextEncoder().encode(JSON.stringify(value));

/** Rejects if the body breaks off or is not JSON. */
export async function readJsonBody<Value>(body: CallBody | null): Promise<Value> {
  return JSON.parse(await new Response(body).text());
}
