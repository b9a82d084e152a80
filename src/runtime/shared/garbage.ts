/** The used modules. They are loaded late: `node:v8` brings all of Node's streams, which a user's program may not need. */
declare const process: {
  getBuiltinModule(name: "bun:jsc"): { edenGC(): void };
  getBuiltinModule(name: "node:v8"): { setFlagsFromString(flags: string): void };
  getBuiltinModule(name: "node:vm"): { runInNewContext(code: string): typeof collectInV8 };
};
declare const Bun: { gc(isSynchronous: true): void } | undefined;

/** Null until it is needed. Undefined if V8 refuses. */
let collectInV8: ((options: { readonly type: "major" | "minor" }) => void) | null | undefined = null;

/** Collects the garbage of this thread now. */
export function collectHere(which: "young" | "all"): void {
  if (typeof Bun === "undefined") {
    if (collectInV8 === null) {
      process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
      collectInV8 = process.getBuiltinModule("node:vm").runInNewContext("globalThis.gc");
    }
    collectInV8?.({ type: which === "all" ? "major" : "minor" });
  } else if (which === "all") Bun.gc(true);
  else process.getBuiltinModule("bun:jsc").edenGC();
}
