import { Packr, Unpackr } from "msgpackr/pack";
import type { SqlResult } from "../sqlite/mod.ts";
import type { ScriptCall } from "./script.ts";

/** A function's result, or the message of its exception. The first answer comes before any call: the modules are loaded. */
export type ScriptReply = { readonly result: SqlResult } | { readonly error: string };

// Without records it compiles no code at run time.
const packr = new Packr({ useRecords: false });
const unpackr = new Unpackr({ useRecords: false });

export const packMessage = (message: ScriptCall | ScriptReply): Uint8Array => packr.pack(message);

/** Byte arrays in the message are views of `bytes`. */
export const unpackMessage = (bytes: Uint8Array): unknown => unpackr.unpack(bytes);
