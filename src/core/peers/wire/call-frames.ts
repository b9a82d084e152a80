import { failed, type Outcome } from "../../base/mod.ts";
import { readError, writeError } from "./call-payloads.ts";
import type { CallError } from "./calls.ts";
import type { HeadValue } from "./head.ts";
import { HeadReader } from "./head-reader.ts";

/**
 * Form of a body. Null: none. `whole`: in this frame's tail. `stream`: chunks of unknown total size. A number: chunks
 * with this many bytes in total.
 */
export type BodyForm = null | "whole" | "stream" | number;

/**
 * Frame about one call. `id` is the caller's number for it. Chunks travel in the direction of the frame that announced
 * the body, and credit for them in the other.
 */
export type CallFrame<Payload> =
  | {
      readonly type: "call";
      readonly id: number;
      readonly name: string;
      /** The caller's remaining timeout. */
      readonly timeoutMs: number;
      readonly authorization: string | null;
      readonly body: BodyForm;
      readonly args: Payload;
    }
  /** The caller no longer waits. */
  | { readonly type: "cancel"; readonly id: number }
  /** The caller should wait at least this long from now. */
  | { readonly type: "extend"; readonly id: number; readonly timeoutMs: number }
  | { readonly type: "answer"; readonly id: number; readonly body: BodyForm; readonly value: Payload }
  /** The frame's tail has the refusal's code: `encodeReasonCode`. */
  | { readonly type: "failed"; readonly id: number; readonly error: CallError }
  /** The frame's tail has the reason's code, as above. */
  | { readonly type: "unanswered"; readonly id: number; readonly reason: string }
  /** The frame's tail has the bytes. */
  | { readonly type: "chunk"; readonly id: number }
  | { readonly type: "end"; readonly id: number }
  /** The rest of the body is missing. */
  | { readonly type: "broken"; readonly id: number; readonly reason: string }
  /** The sender may send this many bytes more. */
  | { readonly type: "credit"; readonly id: number; readonly bytes: number }
  /** The receiver ignores the rest of the body. */
  | { readonly type: "stop"; readonly id: number }
  /** The server's last frame. Calls with a higher ID than this were not accepted; 0 means that none was. */
  | { readonly type: "goodbye"; readonly id: number };

/** Frame about several calls. The tail has their bodies, one after another. */
export type GroupFrame<Payload> =
  /**
   * Calls of `statements` that differ only in forward IDs and bodies. `args` belongs to the first one. `calls` comes from
   * `packCalls`.
   */
  | {
      readonly type: "calls";
      readonly timeoutMs: number;
      readonly authorization: string | null;
      readonly args: Payload;
      readonly calls: Uint8Array;
    }
  /** `answers` comes from `packReplies`. */
  | { readonly type: "answers"; readonly answers: Uint8Array };

/** Bytes of a body that may be sent before the first credit. */
export const bodyWindowBytes = 1024 * 1024;
/** Maximum chunk size, so that the calls on one connection interleave. */
export const chunkBytesMax = 256 * 1024;
/** Returns the credit that a chunk uses. Small chunks cost more than their bytes. */
export const chunkCost = (bytes: number): number => Math.max(bytes, 1024);

const codes = {
  call: 0,
  cancel: 1,
  answer: 2,
  failed: 3,
  unanswered: 4,
  chunk: 5,
  end: 6,
  broken: 7,
  credit: 8,
  stop: 9,
  goodbye: 10,
  calls: 11,
  answers: 12,
  extend: 13,
} as const satisfies Record<(CallFrame<never> | GroupFrame<never>)["type"], number>;

/** Returns the header of a call's frame. */
export function encodeCallFrame(frame: CallFrame<HeadValue> | GroupFrame<HeadValue>): HeadValue {
  const code = codes[frame.type];
  switch (frame.type) {
    case "calls":
      return [code, frame.timeoutMs, frame.authorization, frame.args, frame.calls];
    case "answers":
      return [code, frame.answers];
    case "call": {
      const { id, name, timeoutMs, authorization, body, args } = frame;
      return [code, id, name, timeoutMs, authorization, body, args];
    }
    case "answer":
      return [code, frame.id, frame.body, frame.value];
    case "failed":
      return [code, frame.id, writeError(frame.error)];
    case "unanswered":
    case "broken":
      return [code, frame.id, frame.reason];
    case "credit":
      return [code, frame.id, frame.bytes];
    case "extend":
      return [code, frame.id, frame.timeoutMs];
    default:
      return [code, frame.id];
  }
}

/** Decodes a header, except for arguments and values, which are left to `readArguments` and `readValue`. */
export function decodeCallFrame(head: unknown): Outcome<CallFrame<unknown> | GroupFrame<unknown>> {
  const reader = new HeadReader(head);
  const code = reader.natural();
  if (code === codes.answers) return reader.finish<GroupFrame<unknown>>({ type: "answers", answers: reader.bytes() });
  if (code === codes.calls)
    return reader.finish<GroupFrame<unknown>>({
      type: "calls",
      timeoutMs: reader.number(),
      authorization: reader.textOrNull(),
      args: reader.raw(),
      calls: reader.bytes(),
    });
  const id = reader.natural();
  switch (code) {
    case codes.call:
      return reader.finish<CallFrame<unknown>>({
        type: "call",
        id,
        name: reader.text(),
        timeoutMs: reader.number(),
        authorization: reader.textOrNull(),
        body: readForm(reader),
        args: reader.raw(),
      });
    case codes.cancel:
      return reader.finish<CallFrame<unknown>>({ type: "cancel", id });
    case codes.extend:
      return reader.finish<CallFrame<unknown>>({ type: "extend", id, timeoutMs: reader.number() });
    case codes.answer:
      return reader.finish<CallFrame<unknown>>({ type: "answer", id, body: readForm(reader), value: reader.raw() });
    case codes.failed:
      return reader.finish<CallFrame<unknown>>({ type: "failed", id, error: readError(reader) });
    case codes.unanswered:
      return reader.finish<CallFrame<unknown>>({ type: "unanswered", id, reason: reader.text() });
    case codes.chunk:
      return reader.finish<CallFrame<unknown>>({ type: "chunk", id });
    case codes.end:
      return reader.finish<CallFrame<unknown>>({ type: "end", id });
    case codes.broken:
      return reader.finish<CallFrame<unknown>>({ type: "broken", id, reason: reader.text() });
    case codes.credit:
      return reader.finish<CallFrame<unknown>>({ type: "credit", id, bytes: reader.natural() });
    case codes.stop:
      return reader.finish<CallFrame<unknown>>({ type: "stop", id });
    case codes.goodbye:
      return reader.finish<CallFrame<unknown>>({ type: "goodbye", id });
    default:
      return failed("a call's frame of an unknown kind");
  }
}

function readForm(reader: HeadReader): BodyForm {
  const value = reader.raw();
  if (value === null || value === "whole" || value === "stream") return value;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  reader.reject("an unknown form of body");
  return null;
}
