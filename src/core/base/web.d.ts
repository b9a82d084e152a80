// The slice of the web platform that the core uses. Node, Bun and Deno all have it. The core is compiled without the
// types of the DOM and of runtimes, so it can use nothing else.
declare class TextEncoder {
  encode(text?: string): Uint8Array<ArrayBuffer>;
  encodeInto(text: string, into: Uint8Array): { read: number; written: number };
}
declare class TextDecoder {
  constructor(label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean });
  decode(bytes?: Uint8Array | ArrayBuffer): string;
}
/** Only for WASM constants, which the ahead-of-time compiler recognizes in this form. */
declare function atob(encoded: string): string;
interface ErrorConstructor {
  /** Sets the stack to that of now, without the calls from `hidden` on. */
  captureStackTrace(error: object, hidden?: (...parameters: never[]) => unknown): void;
}
