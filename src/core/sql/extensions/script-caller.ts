import type { FunctionContext, SqlResult } from "../sqlite/mod.ts";
import { importMsMax } from "./module-thread.ts";
import type { ScriptCall } from "./script.ts";
import { packMessage, type ScriptReply, unpackMessage } from "./script-messages.ts";
import type { ScriptThreadData } from "./script-worker.ts";
import { createChannel, ThreadChannel, waitMs } from "./thread-channel.ts";

/** Limit for one call of a function. */
const callMsMax = 5_000;

/**
 * Calls user-defined functions in a separate thread, and blocks for the results. An endless loop is ended by
 * terminating that thread, and the next call gets a new one.
 */
export class ScriptCaller {
  readonly #urls: readonly string[];
  readonly #startThread: (data: ScriptThreadData) => void;
  readonly #callMsMax: number;
  /** Null before the first call, and if the modules can't be imported. */
  #channel: ThreadChannel | null = null;
  #isLoaded = false;
  /** Called periodically while waiting for a reply. Throws to end the wait. */
  #onWait: () => void = () => undefined;

  /** `startThread` starts a thread that calls `runScripts`, and ends the previous thread. */
  constructor(urls: readonly string[], startThread: (data: ScriptThreadData) => void, limitMs = callMsMax) {
    this.#urls = urls;
    this.#startThread = startThread;
    this.#callMsMax = limitMs;
  }

  /** Throws if the function throws, takes too long, or has to stop. */
  run(call: ScriptCall, context: FunctionContext): SqlResult {
    const channel = this.#channel?.hasEnded === false ? this.#channel : this.#start();
    if (!this.#isLoaded) this.#awaitModules(channel, context);
    this.#limit(context, this.#callMsMax, "it was stopped after");
    let answer: Uint8Array;
    try {
      channel.send(packMessage(call));
      answer = channel.receive();
    } catch (error) {
      this.#start();
      throw error;
    }
    return resultIn(answer);
  }

  #awaitModules(channel: ThreadChannel, context: FunctionContext): void {
    this.#limit(context, importMsMax, "its module has not been loaded after");
    const answer = channel.receive();
    this.#channel = null;
    resultIn(answer);
    this.#channel = channel;
    this.#isLoaded = true;
  }

  #limit({ checkInterrupt }: FunctionContext, msMax: number, problem: string): void {
    let leftMs = msMax;
    this.#onWait = () => {
      checkInterrupt();
      leftMs -= waitMs;
      if (leftMs <= 0) throw new Error(`${problem} ${msMax / 1000} seconds`);
    };
  }

  #start(): ThreadChannel {
    const buffer = createChannel();
    this.#isLoaded = false;
    this.#channel = new ThreadChannel(buffer, "caller", () => this.#onWait());
    this.#startThread({ urls: this.#urls, buffer });
    return this.#channel;
  }
}

function resultIn(bytes: Uint8Array): SqlResult {
  const answer = unpackMessage(bytes) as ScriptReply;
  if ("error" in answer) throw new Error(answer.error);
  return answer.result;
}
