import { isBytes } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { Clock, Timers } from "../../ports/mod.ts";
import {
  type BodyForm,
  type CallArguments,
  type CallError,
  type CallFrame,
  type CallName,
  decodeCallFrame,
  decodeReasonCode,
  encodeCallFrame,
  type GroupFrame,
  type HeadValue,
  unpackReplies,
  writeValue,
} from "../wire/mod.ts";
import { bodySinkOf } from "./body-sink.ts";
import { CallBatcher } from "./call-batcher.ts";
import { type CallOptions, type CallResult, isShort } from "./call-types.ts";
import type { ConnectionFault } from "./handshake.ts";
import { CollectedBody, type FlowControl, StreamedBody } from "./incoming-body.ts";
import { OutgoingBody } from "./outgoing-body.ts";
import {
  type CallFields,
  type ClientCall,
  collectedBytesMax,
  formOf,
  OutgoingCall,
  StatementsCall,
} from "./outgoing-call.ts";
import type { ConnectionEvents, Ending, PeerConnection } from "./peer-connection.ts";

/** Timers may fire this much too early. */
const timerSlackMs = 1;

/** Ends calls whose deadline has passed. All calls share one timer. */
class CallDeadlines {
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #calls: () => readonly ClientCall[];
  readonly #expire: (call: ClientCall) => void;
  /** The timer never fires later than the first deadline. */
  #firesAtMs = Number.POSITIVE_INFINITY;
  #cancelTimer: () => void = () => {};

  /** `calls` returns every call that may expire. `expire` either ends a call or postpones its deadline. */
  constructor(
    ports: { readonly clock: Clock; readonly timers: Timers },
    calls: () => readonly ClientCall[],
    expire: (call: ClientCall) => void,
  ) {
    this.#ports = ports;
    this.#calls = calls;
    this.#expire = expire;
  }

  add({ deadlineMs }: ClientCall): void {
    if (deadlineMs < this.#firesAtMs) this.#setTimer(deadlineMs);
  }

  stop(): void {
    this.#cancelTimer();
    this.#firesAtMs = Number.POSITIVE_INFINITY;
  }

  #setTimer(atMs: number): void {
    this.#cancelTimer();
    this.#firesAtMs = atMs;
    const delayMs = Math.min(atMs - this.#ports.clock.monotonicMs(), timerMsMax);
    this.#cancelTimer = this.#ports.timers.after(delayMs, () => this.#check());
  }

  #check(): void {
    this.#firesAtMs = Number.POSITIVE_INFINITY;
    const dueMs = this.#ports.clock.monotonicMs() + timerSlackMs;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.#calls()) {
      if (call.deadlineMs <= dueMs) this.#expire(call);
      if (call.deadlineMs > dueMs) nextMs = Math.min(nextMs, call.deadlineMs);
    }
    if (nextMs < this.#firesAtMs) this.#setTimer(nextMs);
  }
}

/** A connection without calls closes after this time. */
const idleMaxMs = 30_000;
/** Maximum number of calls in flight on one connection. */
const callsMax = 8192;
/** New calls fail while this much is unsent. */
const unsentBytesMax = 64 * 1024 * 1024;
/** The longest delay that a timer supports. */
const timerMsMax = 2 ** 31 - 1;

const callsText = "expected a reply, found a call";

interface CallClientPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Returns an error message if the address is invalid. */
  dial(address: string, events: ConnectionEvents): PeerConnection | string;
  /** Called when there are neither calls nor a connection. */
  idle(): void;
}

/** Sends calls to one address, over one connection at a time. */
export class CallClient implements ConnectionEvents {
  readonly #ports: CallClientPorts;
  readonly #address: string;
  #connection: PeerConnection | null = null;
  /** Calls that wait for the connection, in order. */
  readonly #waiting: ClientCall[] = [];
  readonly #calls = new Map<number, ClientCall>();
  /** Holds the calls in `#calls` that the next flush will send. */
  readonly #batcher: CallBatcher;
  #lastId = 0;
  /** ID of the last call that the peer accepted before it closed the connection. */
  #acceptedThrough = Number.POSITIVE_INFINITY;
  #usedAtMs = 0;
  #isClosed = false;
  #cancelIdle: () => void = () => {};
  readonly #deadlines: CallDeadlines;

  constructor(ports: CallClientPorts, address: string) {
    this.#ports = ports;
    this.#address = address;
    this.#batcher = new CallBatcher(ports.clock, (frame, bodies) => this.#send(frame, bodies));
    const calls = (): readonly ClientCall[] => [...this.#waiting, ...this.#calls.values()];
    this.#deadlines = new CallDeadlines(ports, calls, (call) => this.#expire(call));
  }

  call<N extends CallName>(name: N, args: CallArguments[N], options: CallOptions): Promise<CallResult<N>> {
    return new Promise((settle) => {
      this.#start(new OutgoingCall(name, this.#fields(args, options), settle), options);
    });
  }

  /** Like `call`, without the cost of a promise. May call `settle` synchronously. */
  statements(
    args: CallArguments["statements"],
    options: CallOptions,
    settle: (result: CallResult<"statements">) => void,
  ): void {
    this.#start(new StatementsCall("statements", this.#fields(args, options), settle), options);
  }

  #fields<N extends CallName>(args: CallArguments[N], options: CallOptions): CallFields<N> {
    const { timeoutMs, body = null, authorization = null, extended } = options;
    const deadlineMs = this.#ports.clock.monotonicMs() + Math.min(timeoutMs, timerMsMax);
    const isTransfer = options.isTransfer ?? (isBytes(body) ? !isShort(body) : body !== null);
    return { id: ++this.#lastId, args, body, authorization, deadlineMs, timeoutMs, extended, isTransfer };
  }

  #start<N extends CallName>(call: OutgoingCall<N>, { timeoutMs, signal }: CallOptions): void {
    const reason = this.#refusal(call, timeoutMs, signal);
    if (reason !== null) {
      this.#discard(call, reason);
      call.unsent(reason);
      this.#stopIfIdle();
      return;
    }
    if (signal !== undefined) call.cancelOn(signal, () => this.#cancel(call, "cancelled"));
    this.#deadlines.add(call);
    if (this.#connection?.isOpen === true) this.#write(this.#connection, call);
    else this.#enqueue(call);
  }

  /** Ends every call. */
  close(reason: string): void {
    this.#isClosed = true;
    this.#connection?.end({ reason, type: "lost" });
    this.#failWaiting(reason);
    this.#deadlines.stop();
  }

  /** Closes the connection if it has no calls, and has had none for this long. Returns whether it did. */
  closeIfIdle(idleMsMin: number): boolean {
    const idleMs = this.#ports.clock.monotonicMs() - this.#usedAtMs;
    if (this.#connection?.isOpen !== true || this.#calls.size > 0 || idleMs < idleMsMin) return false;
    this.#connection.end({ reason: "idle", type: "lost" });
    return true;
  }

  connected(): void {
    this.#watchIdle();
    const connection = this.#connection;
    if (connection === null) return;
    while (connection.isOpen) {
      const call = this.#waiting.shift();
      if (call === undefined) break;
      this.#write(connection, call);
    }
  }

  frame(head: unknown, tail: Uint8Array<ArrayBuffer>): string | null {
    const decoded = decodeCallFrame(head);
    if (!decoded.ok) return decoded.error;
    const frame = decoded.value;
    this.#usedAtMs = this.#ports.clock.monotonicMs();
    if (frame.type === "answers") return this.#receiveAnswers(frame.answers, tail);
    if (frame.type === "calls") return callsText;
    if (frame.type === "goodbye") {
      this.#acceptedThrough = frame.id;
      return null;
    }
    const call = this.#calls.get(frame.id);
    // The call was cancelled, and this frame crossed the cancellation.
    if (call === undefined) return null;
    return this.#receive(call, frame, tail);
  }

  beforeFlush(): boolean {
    return this.#batcher.endTurn();
  }

  drained(): void {
    for (const call of this.#calls.values()) call.outgoing?.pump();
  }

  isBusy(): boolean {
    return this.#calls.size > 0;
  }

  ended({ reason, fault }: Ending): void {
    const connection = this.#connection;
    const wasOpen = connection !== null && connection.peer !== null;
    const takenThrough = this.#acceptedThrough;
    this.#connection = null;
    this.#acceptedThrough = Number.POSITIVE_INFINITY;
    this.#cancelIdle();
    const calls = [...this.#calls.values()];
    this.#calls.clear();
    this.#batcher.clear();
    for (const call of calls) {
      call.outgoing?.stop(reason);
      call.outgoing = null;
      if (call.incoming !== null) call.incoming.fail(reason);
      const neverLeft = call.writtenInFlush === connection?.flushes || call.id > takenThrough;
      if (neverLeft && !call.isRetry && !(call.body instanceof ReadableStream)) {
        call.isRetry = true;
        call.writtenInFlush = null;
        this.#waiting.push(call);
        continue;
      }
      call.release();
      if (neverLeft) call.unsent(reason, fault);
      else call.unanswered(reason);
    }
    // Redial for the calls that were never sent, but only if the old connection had been established.
    if (wasOpen && !this.#isClosed && this.#waiting.length > 0) this.#dial();
    else this.#failWaiting(reason, fault);
    this.#stopIfIdle();
  }

  /** Returns the reason why a call cannot be sent, or null. */
  #refusal(call: ClientCall, timeoutMs: number, signal: StopSignal | undefined): string | null {
    if (signal?.aborted === true) return "cancelled";
    if (!(timeoutMs > 0)) return this.#timeoutText("dial");
    if (isBytes(call.body) && call.body.length > collectedBytesMax) return "the body is too long";
    if (this.#calls.size + this.#waiting.length >= callsMax) return "too many calls are in progress";
    if ((this.#connection?.unsentBytes ?? 0) > unsentBytesMax) return "the send buffer is full";
    return null;
  }

  #enqueue(call: ClientCall): void {
    this.#waiting.push(call);
    if (this.#connection === null) this.#dial();
  }

  #dial(): void {
    const connection = this.#ports.dial(this.#address, this);
    if (typeof connection === "string") {
      this.#failWaiting(connection);
      this.#stopIfIdle();
    } else if (!connection.isOver) this.#connection = connection;
  }

  #failWaiting(reason: string, fault?: ConnectionFault): void {
    for (const call of this.#waiting.splice(0)) {
      call.release();
      this.#discard(call, reason);
      call.unsent(reason, fault);
    }
  }

  /** Cancels the body of a call that will not be sent. */
  #discard(call: ClientCall, reason: string): void {
    if (call.body instanceof ReadableStream) call.body.cancel(new Error(reason)).catch(() => {});
  }

  #write(connection: PeerConnection, call: ClientCall): void {
    const { id, body } = call;
    this.#calls.set(id, call);
    call.writtenInFlush = connection.flushes;
    if (call instanceof StatementsCall && isBytes(body) && isShort(body)) {
      this.#batcher.add(call, body);
      connection.requestFlush();
      return;
    }
    this.#batcher.write();
    const { name, payload: args, authorization } = call;
    const form = formOf(body);
    const timeoutMs = call.deadlineMs - this.#ports.clock.monotonicMs();
    const whole = form === "whole" && isBytes(body) ? body : undefined;
    connection.write(encodeCallFrame({ type: "call", id, name, timeoutMs, authorization, body: form, args }), whole);
    if (body === null || whole !== undefined) return;
    call.outgoing = new OutgoingBody(body, bodySinkOf(connection, id));
    call.outgoing.pump();
  }

  #send(frame: CallFrame<HeadValue> | GroupFrame<HeadValue>, tail?: Uint8Array): void {
    if (this.#connection?.isOpen === true) this.#connection.write(encodeCallFrame(frame), tail);
  }

  #receiveAnswers(packed: Uint8Array, tail: Uint8Array<ArrayBuffer>): string | null {
    const answers = unpackReplies(packed, tail.length);
    if (!answers.ok) return answers.error;
    let at = 0;
    for (const { id, served, statements, bodyBytes } of answers.value) {
      const body = tail.subarray(at, at + bodyBytes);
      at += bodyBytes;
      const call = this.#calls.get(id);
      if (call === undefined) continue;
      if (call.name !== "statements" || call.incoming !== null) return "a reply to a different call";
      this.#finish(call, "answered");
      const value = { type: "json", served, statements } as const;
      if (call instanceof StatementsCall) call.answered(value, body);
      else call.answer(writeValue("statements", value), body);
    }
    this.#batcher.answered(answers.value.length);
    return null;
  }

  #receive(call: ClientCall, frame: CallFrame<unknown>, tail: Uint8Array<ArrayBuffer>): string | null {
    switch (frame.type) {
      case "answer":
        return call.incoming === null ? this.#answer(call, frame.value, frame.body, tail) : "a second answer";
      case "failed":
        this.#finish(call, "failed");
        call.fail(withCode(frame.error, tail));
        return null;
      case "unanswered":
        this.#finish(call, frame.reason);
        call.unanswered(frame.reason, decodeReasonCode(tail));
        return null;
      case "chunk":
        progressed(call, this.#usedAtMs);
        return call.incoming === null ? "a chunk of an unknown body" : call.incoming.chunk(tail);
      case "end": {
        const { incoming } = call;
        if (incoming === null) return "the end of an unknown body";
        this.#finish(call, "answered");
        const fault = incoming.end();
        if (fault !== null) call.unanswered(fault);
        return fault;
      }
      case "broken":
        this.#finish(call, frame.reason);
        call.incoming?.fail(frame.reason);
        call.unanswered(frame.reason);
        return null;
      case "extend":
        call.deadlineMs = Math.max(call.deadlineMs, this.#ports.clock.monotonicMs() + frame.timeoutMs);
        call.extended?.(frame.timeoutMs);
        return null;
      case "credit":
        progressed(call, this.#usedAtMs);
        call.outgoing?.credit(frame.bytes);
        return null;
      case "stop":
        call.outgoing?.stop("the other node has cancelled the transfer");
        return null;
      default:
        return callsText;
    }
  }

  /** Handles the start of a reply. Returns a protocol error, or null. */
  #answer(call: ClientCall, value: unknown, form: BodyForm, tail: Uint8Array<ArrayBuffer>): string | null {
    if (form === null || form === "whole") {
      this.#finish(call, "answered");
      const fault = call.answer(value, form === null ? null : tail);
      if (fault !== null) call.unanswered(fault);
      return fault;
    }
    const flow: FlowControl = {
      credit: (bytes) => this.#send({ type: "credit", id: call.id, bytes }),
      stop: () => this.#cancel(call, "cancelled"),
    };
    if (form !== "stream") {
      if (form > collectedBytesMax) return "a body that is too long";
      call.isTransfer = true;
      progressed(call, this.#usedAtMs);
      call.incoming = new CollectedBody(form, flow, (bytes) => {
        const fault = call.answer(value, bytes);
        if (fault !== null) call.unanswered(fault);
      });
      return null;
    }
    const body = new StreamedBody(flow);
    call.incoming = body;
    call.release();
    return call.answer(value, body.stream);
  }

  #expire(call: ClientCall): void {
    if (call.isTransfer && this.#connection !== null) progressed(call, this.#connection.congestedAtMs);
    if (call.deadlineMs > this.#ports.clock.monotonicMs() + timerSlackMs) return;
    this.#cancel(call, this.#timeoutText(call.writtenInFlush === null ? "dial" : "read"));
  }

  #timeoutText(verb: "dial" | "read"): string {
    return `${verb} tcp ${this.#address}: i/o timeout`;
  }

  #cancel(call: ClientCall, reason: string): void {
    if (call.writtenInFlush === null) {
      const at = this.#waiting.indexOf(call);
      if (at >= 0) this.#waiting.splice(at, 1);
      call.release();
      this.#discard(call, reason);
      call.unsent(reason);
      return;
    }
    if (!this.#calls.has(call.id)) return;
    this.#batcher.write();
    this.#send({ type: "cancel", id: call.id });
    this.#finish(call, reason);
    this.#usedAtMs = this.#ports.clock.monotonicMs();
    call.incoming?.fail(reason);
    call.unanswered(reason);
  }

  /** Removes a call that is over. */
  #finish(call: ClientCall, reason: string): void {
    this.#calls.delete(call.id);
    call.release();
    call.outgoing?.stop(reason);
    call.outgoing = null;
  }

  #watchIdle(): void {
    this.#cancelIdle = this.#ports.timers.after(idleMaxMs, () => {
      if (!this.closeIfIdle(idleMaxMs)) this.#watchIdle();
    });
  }

  #stopIfIdle(): void {
    if (this.#connection !== null || this.#waiting.length > 0) return;
    this.#deadlines.stop();
    this.#ports.idle();
  }
}

/** Restarts a call's timeout, which measures silence and not the duration of a transfer. */
function progressed(call: ClientCall, atMs: number): void {
  call.deadlineMs = Math.max(call.deadlineMs, atMs + Math.min(call.timeoutMs, timerMsMax));
}

const withCode = (error: CallError, tail: Uint8Array): CallError =>
  error.type === "refused" ? { ...error, code: decodeReasonCode(tail) } : error;
