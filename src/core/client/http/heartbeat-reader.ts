/** The client's side of `base/protocol/heartbeats.ts`. */

import { heartbeats } from "../../base/protocol/mod.ts";
import { streamOf } from "../../base/streams/mod.ts";

/** A body of this size arrives within half a second even on a slow link, and the runtime reads it faster without a stream. */
const shortBytesMax = 16 * 1024;
/** By the probe's third heartbeat, every request that reached the node before it has had its first. */
const probeBeats = 3;

const isData = (byte: number): boolean => byte !== heartbeats.byte;

/** Returns the response as it would be without heartbeats. Calls `heard` whenever a part of it arrives. */
export async function withoutHeartbeats(response: Response, heard: () => void): Promise<Response> {
  const isLate = response.headers.has(heartbeats.lateHeader);
  const length = response.headers.get("content-length");
  if ((!isLate && length !== null && Number(length) <= shortBytesMax) || response.status !== 200) return response;
  const reader = (response.body ?? streamOf(null)).getReader();
  const read = async (): Promise<Uint8Array | null> => {
    const { done, value } = await reader.read();
    heard();
    if (done) return null;
    return value.includes(heartbeats.byte) ? value.filter(isData) : value;
  };
  const { head, rest } = isLate ? await readHead(read) : { head: response, rest: null };
  const body = new ReadableStream<Uint8Array>(
    {
      start(controller) {
        if (rest !== null) controller.enqueue(rest);
      },
      async pull(controller) {
        const bytes = await read();
        if (bytes === null) controller.close();
        else controller.enqueue(bytes);
      },
    },
    { highWaterMark: 0 },
  );
  return new Response(body, { status: head.status, headers: head.headers });
}

/** Reads the first line of a late response. */
async function readHead(
  read: () => Promise<Uint8Array | null>,
): Promise<{ readonly head: { status: number; headers: Record<string, string> }; readonly rest: Uint8Array }> {
  const decoder = new TextDecoder();
  let line = "";
  for (let bytes = await read(); bytes !== null; bytes = await read()) {
    const end = bytes.indexOf(0x0a);
    line += decoder.decode(end < 0 ? bytes : bytes.subarray(0, end), { stream: true });
    if (end >= 0) return { head: JSON.parse(line), rest: bytes.subarray(end + 1) };
  }
  throw new Error("the response ended before its status");
}

/** Returns whether a probe's heartbeats arrive before the rest. A proxy may hold them back. */
export async function hasHeartbeats({ body }: Response): Promise<boolean> {
  const reader = body?.getReader();
  for (let beats = 0; beats < probeBeats;) {
    const bytes: Uint8Array | undefined = (await reader?.read())?.value;
    if (bytes === undefined || bytes.some(isData)) return false;
    beats += bytes.length;
  }
  return true;
}
