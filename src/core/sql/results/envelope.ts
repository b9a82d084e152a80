import { joinBytes, type LogIndex } from "../../base/mod.ts";
import { JsonOutput } from "./json-output.ts";
import type { OutputOptions } from "./options.ts";

/** Returns the response body of a request that failed as a whole. `elapsedMs` is null if the body has no `time`. */
export function errorBody(
  message: string,
  options: Pick<OutputOptions, "pretty">,
  elapsedMs: number | null,
): Uint8Array<ArrayBuffer> {
  const output = new JsonOutput();
  beginEnvelope(output, options.pretty);
  endEnvelope(output, message, elapsedMs);
  return output.take();
}

/** Writes the start of a body, up to its first entry. */
export function beginEnvelope(output: JsonOutput, pretty: boolean): void {
  output.restart(pretty);
  output.open("{");
  output.member("results");
  output.open("[");
}

/** Writes the end of a body after its last entry. */
export function endEnvelope(output: JsonOutput, error: string | null, elapsedMs: number | null): void {
  output.close("]");
  if (error !== null) {
    output.member("error");
    output.text(error);
  }
  if (elapsedMs !== null) writeTime(output, elapsedMs);
  output.close("}");
}

/** Writes the member `time` in seconds, with nanosecond precision. Omits it if it is 0. */
export function writeTime(output: JsonOutput, elapsedMs: number): void {
  const nanoseconds = Math.round(elapsedMs * 1e6);
  if (nanoseconds === 0) return;
  output.member("time");
  output.real(nanoseconds / 1e9);
}

/** Returns a copy of a complete body with `raft_index` as its last member. */
export function withRaftIndex(body: Uint8Array, pretty: boolean, index: LogIndex): Uint8Array<ArrayBuffer> {
  const member = new TextEncoder().encode(pretty ? `,\n    "raft_index": ${index}\n}` : `,"raft_index":${index}}`);
  return joinBytes([body.subarray(0, pretty ? -2 : -1), member]);
}
