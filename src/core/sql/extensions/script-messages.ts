import { Packr, Unpackr } from "msgpackr/pack";
import type { SqlResult } from "../sqlite/mod.ts";
import type { ScriptCall } from "./script.ts";

/** A function's result, or its exception's message. The first reply precedes any call, and says that the modules are loaded. */
export type ScriptReply = { readonly result: SqlResult } | { readonly error: string };

// With records off, msgpackr generates no code at run time.
const packr = new Packr({ useRecords: false });
const unpackr = new Unpackr({ useRecords: false });

export const packMessage = (message: ScriptCall | ScriptReply): Uint8Array => packr.pack(message);

/** Byte arrays in the message are views of `bytes`. */
export const unpackMessage = (bytes: Uint8Array): unknown => unpackr.unpack(bytes);
