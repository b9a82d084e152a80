import type { SocketCalls } from "./listening-socket.ts";

/** The C library's file, by platform. */
const files: Readonly<Record<string, string>> = { linux: "libc.so.6", darwin: "libSystem.B.dylib" };

const calls = {
  getsockopt: { parameters: ["i32", "i32", "i32", "buffer", "buffer"], result: "i32" },
  setsockopt: { parameters: ["i32", "i32", "i32", "buffer", "u32"], result: "i32" },
  getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  dup2: { parameters: ["i32", "i32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
  poll: { parameters: ["buffer", "u32", "i32"], result: "i32" },
} as const;

/** Opens the C library. Returns null without the permission `--allow-ffi`, or if there is no library. */
export function openSocketCalls(): SocketCalls | null {
  const file = files[Deno.build.os];
  if (file === undefined || Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return null;
  try {
    return Deno.dlopen(file, calls).symbols as SocketCalls;
  } catch {
    return null;
  }
}

/** Replaces the program of this process by the same one with other variables. Returns or throws if that fails. */
export function startAgain(env: Readonly<Record<string, string>>): void {
  const file = files[Deno.build.os];
  if (file === undefined || Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return;
  const { symbols } = Deno.dlopen(file, {
    execve: { parameters: ["buffer", "buffer", "buffer"], result: "i32" },
  });
  const line = Deno.readTextFileSync("/proc/self/cmdline").split("\0").slice(0, -1);
  const program = new TextEncoder().encode(`${Deno.execPath()}\0`);
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  symbols.execve(program, pointersTo(line), pointersTo(variables));
}

/** Returns the addresses of texts, with a null at the end, and the texts behind it. */
function pointersTo(texts: readonly string[]): Uint8Array<ArrayBuffer> {
  const encoded = texts.map((text) => new TextEncoder().encode(`${text}\0`));
  const listBytes = (texts.length + 1) * BigUint64Array.BYTES_PER_ELEMENT;
  const bytes = new Uint8Array(encoded.reduce((total, { length }) => total + length, listBytes));
  const addresses = new BigUint64Array(bytes.buffer, 0, texts.length);
  const start = Deno.UnsafePointer.value(Deno.UnsafePointer.of(bytes));
  let at = listBytes;
  for (const [place, text] of encoded.entries()) {
    addresses[place] = start + BigInt(at);
    bytes.set(text, at);
    at += text.length;
  }
  return bytes;
}
