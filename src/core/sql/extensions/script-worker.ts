import { done, failed, isBytes, messageOf } from "../../base/mod.ts";
import type { ModuleDescription } from "./module-thread.ts";
import { loadScript, loadScripts, runnerFor, type ScriptCall } from "./script.ts";
import { packMessage, type ScriptReply, unpackMessage } from "./script-messages.ts";
import { ThreadChannel } from "./thread-channel.ts";

/** Start data of a thread that runs functions for another thread. */
export interface ScriptThreadData {
  /** The modules that have the functions. */
  readonly urls: readonly string[];
  readonly buffer: SharedArrayBuffer;
}

/** Runs a call whose values are views of a message. MessagePack's byte arrays are Node's buffers. */
function answerTo(run: ReturnType<typeof runnerFor>, [id, values, group]: ScriptCall): ScriptReply {
  const own = values.map((value) => (isBytes(value) ? new Uint8Array(value) : value));
  try {
    return { result: run([id, own, group]) };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

/** Runs functions of users' modules for another thread, until it is terminated. */
export async function runScripts({ urls, buffer }: ScriptThreadData): Promise<never> {
  const channel = new ThreadChannel(buffer, "thread", () => undefined);
  const answer = (message: ScriptReply): void => channel.send(packMessage(message));
  const loaded = await loadScripts(urls).catch(messageOf);
  const isLoaded = typeof loaded !== "string";
  answer(isLoaded ? { result: null } : { error: loaded });
  const run = runnerFor(isLoaded ? loaded : []);
  for (;;) answer(answerTo(run, unpackMessage(channel.receive()) as ScriptCall));
}

/** Imports a user's module for `ModuleThread`. */
export async function describeModule(url: string): Promise<ModuleDescription> {
  try {
    const functions = await loadScript(url);
    return done(functions?.map(({ run: _, ...signature }) => signature) ?? null);
  } catch (error) {
    return failed(messageOf(error));
  }
}
