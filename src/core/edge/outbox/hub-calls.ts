/** Makes the calls of an outbox, and turns every failure into a reason that the device's operator can act on. */
import { isBytes, type LogIndex } from "../../base/mod.ts";
import type { CallBody, CallResult } from "../../peers/transport/mod.ts";
import type { CallError, OutboxDelivery } from "../../peers/wire/mod.ts";
import type { Compression } from "../../ports/mod.ts";
import { decodeOutboxAnswer, type OutboxAnswer } from "../../sql/request/mod.ts";
import { failureOfBody } from "../../sql/results/mod.ts";
import type { HubRoute } from "../device/mod.ts";

/** It covers a write that uses up its time twice, in a group and alone. It starts anew while data is moving slowly. */
const answerMsMax = 120_000;
const compressedFromBytes = 512;

export type Delivery =
  /** A copy that has the entry `index` shows the writes. */
  | { readonly type: "answered"; readonly answer: OutboxAnswer; readonly index: LogIndex | undefined }
  | { readonly type: "held" | "failed" | "unanswered"; readonly reason: string };

export async function deliver(
  { connection }: HubRoute,
  compression: Compression,
  delivery: Omit<OutboxDelivery, "isCompressed">,
  batch: Uint8Array<ArrayBuffer>,
): Promise<Delivery> {
  const compressed = batch.length < compressedFromBytes ? null : await compression.compress(batch);
  const isCompressed = compressed !== null && compressed.length < batch.length;
  const options = { timeoutMs: answerMsMax, body: isCompressed ? compressed : batch };
  return deliveryOf(await connection.call("outbox-send", { ...delivery, isCompressed }, options));
}

const failure = (reason: string): Delivery => ({ type: "failed", reason });

function deliveryOf(result: CallResult<"outbox-send">): Delivery {
  if (result.type === "failed") return failure(reasonOf(result.error));
  if (result.type !== "answered") return { type: "unanswered", reason: `no answer from the hub: ${result.reason}` };
  const { value } = result;
  if (value.type !== "json")
    return { type: value.code === "NO_SUCH_DATABASE" ? "held" : "failed", reason: value.message };
  const body = bytesOf(result.body);
  const answer = decodeOutboxAnswer(body);
  return answer === null ? failure(failureOfBody(body).message) : { type: "answered", answer, index: value.index };
}

const bytesOf = (body: CallBody | null): Uint8Array => (isBytes(body) ? body : new Uint8Array(0));

function reasonOf(error: CallError): string {
  switch (error.type) {
    case "unauthorized":
      return "the token of this guest lacks the permission execute, or has been withdrawn";
    case "refused":
      return error.message;
    case "not-leader":
      return "the hub has no leader";
    case "not-open":
    case "outdated":
    case "unsupported":
      return "the hub can't serve this guest now";
  }
}
