import { isBytes } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import {
  type BodyForm,
  type CallArguments,
  type CallError,
  type CallName,
  type CallValues,
  chunkBytesMax,
  type HeadValue,
  type ReasonCode,
  readValue,
  writeArguments,
} from "../wire/mod.ts";
import type { CallBody, CallOptions, CallResult } from "./call-types.ts";
import type { ConnectionFault } from "./handshake.ts";
import type { IncomingBody } from "./incoming-body.ts";
import type { OutgoingBody } from "./outgoing-body.ts";

/** Limit for bodies that are sent as bytes. The receiver holds them in memory. */
export const collectedBytesMax = 1024 * 1024 * 1024;

/** Returns how a body is sent. Short ones are part of the frame that announces them. */
export function formOf(body: CallBody | null): BodyForm {
  if (body === null) return null;
  if (!isBytes(body)) return "stream";
  return body.length <= chunkBytesMax ? "whole" : body.length;
}

/** A call of any name, as `CallClient` sees it. */
export interface ClientCall {
  readonly id: number;
  readonly name: CallName;
  /** Arguments as they are sent. */
  readonly payload: HeadValue;
  readonly body: CallBody | null;
  readonly authorization: string | null;
  /** Monotonic time at which the call times out. Infinite once the reply has started. */
  deadlineMs: number;
  readonly timeoutMs: number;
  readonly extended: CallOptions["extended"];
  /** True once the request or the reply is known to be large. */
  isTransfer: boolean;
  /** Value of `PeerConnection.flushes` when the call was written, or null if it has not been. */
  writtenInFlush: number | null;
  /** True if the call was requeued because its connection closed before delivering it. That happens at most once. */
  isRetry: boolean;
  /** Body of the request. */
  outgoing: OutgoingBody | null;
  /** Body of the reply. */
  incoming: IncomingBody | null;
  /** Removes deadline and abort signal. */
  release(): void;
  answer(value: unknown, body: CallBody | null): string | null;
  fail(error: CallError): void;
  unanswered(reason: string, code?: ReasonCode): void;
  unsent(reason: string, fault?: ConnectionFault): void;
}

/** Fields of a call that are known from the start. */
export interface CallFields<N extends CallName> {
  readonly id: number;
  readonly args: CallArguments[N];
  readonly body: CallBody | null;
  readonly authorization: string | null;
  readonly deadlineMs: number;
  readonly timeoutMs: number;
  readonly extended: CallOptions["extended"];
  readonly isTransfer: boolean;
}

/** One call in flight. Only its first outcome counts. */
export class OutgoingCall<N extends CallName> implements ClientCall {
  readonly id: number;
  readonly name: N;
  readonly args: CallArguments[N];
  readonly body: CallBody | null;
  readonly authorization: string | null;
  deadlineMs: number;
  readonly timeoutMs: number;
  readonly extended: CallOptions["extended"];
  isTransfer: boolean;
  writtenInFlush: number | null = null;
  isRetry = false;
  outgoing: OutgoingBody | null = null;
  incoming: IncomingBody | null = null;
  #signal: StopSignal | null = null;
  #stopped: () => void = () => {};
  #settled: ((result: CallResult<N>) => void) | null;

  constructor(name: N, call: CallFields<N>, settled: (result: CallResult<N>) => void) {
    this.id = call.id;
    this.name = name;
    this.args = call.args;
    this.body = call.body;
    this.authorization = call.authorization;
    this.deadlineMs = call.deadlineMs;
    this.timeoutMs = call.timeoutMs;
    this.extended = call.extended;
    this.isTransfer = call.isTransfer;
    this.#settled = settled;
  }

  get payload(): HeadValue {
    return writeArguments(this.name, this.args);
  }

  /** Calls `stopped` when the signal is aborted, until the call is released. */
  cancelOn(signal: StopSignal, stopped: () => void): void {
    this.#signal = signal;
    this.#stopped = stopped;
    signal.addEventListener("abort", stopped);
  }

  release(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY;
    this.#signal?.removeEventListener("abort", this.#stopped);
  }

  /** Returns a protocol error if the value is invalid, or null. */
  answer(payload: unknown, body: CallBody | null): string | null {
    const value = readValue(this.name, payload);
    if (!value.ok) return value.error;
    this.settle({ type: "answered", value: value.value, body });
    return null;
  }

  fail(error: CallError): void {
    this.settle({ type: "failed", error });
  }

  unanswered(reason: string, code?: ReasonCode): void {
    this.settle({ type: "unanswered", reason, code });
  }

  unsent(reason: string, fault?: ConnectionFault): void {
    this.settle({ type: "unsent", reason, fault });
  }

  protected settle(result: CallResult<N>): void {
    const settled = this.#settled;
    this.#settled = null;
    settled?.(result);
  }
}

/** Forwarded statements. They make up most calls, so small ones share frames, as do their replies. */
export class StatementsCall extends OutgoingCall<"statements"> {
  answered(value: CallValues["statements"], body: Uint8Array<ArrayBuffer>): void {
    this.settle({ type: "answered", value, body });
  }
}
