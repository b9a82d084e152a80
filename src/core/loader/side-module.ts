import { WasmReader, withExtensionChecks } from "../sql/wasm/mod.ts";

/** The requirements of a position-independent module, from its "dylink.0" section (WebAssembly tool conventions). */
interface ModuleNeeds {
  readonly memoryBytes: number;
  readonly memoryAlignment: number;
  readonly tableSlots: number;
  readonly tableAlignment: number;
  readonly libraries: readonly string[];
  /** Imports that may be missing. */
  readonly weak: ReadonlySet<string>;
}

const kinds = { memory: 1, libraries: 2, imports: 4 } as const;
const bindingMask = 3;
const weakBinding = 1;

/** Returns null for a module that is not position-independent. */
export function needsOf(module: WebAssembly.Module): ModuleNeeds | null {
  const [section] = WebAssembly.Module.customSections(module, "dylink.0");
  if (section === undefined) return null;
  const reader = new WasmReader(new Uint8Array(section));
  let sizes = { memoryBytes: 0, memoryAlignment: 1, tableSlots: 0, tableAlignment: 1 };
  const libraries: string[] = [];
  const weak = new Set<string>();
  while (!reader.isAtEnd) {
    const kind = reader.byte();
    const end = reader.number() + reader.at;
    if (kind === kinds.memory) {
      const [memoryBytes, memoryPower, tableSlots, tablePower] = [0, 0, 0, 0].map(() => reader.number());
      sizes = {
        memoryBytes: memoryBytes ?? 0,
        memoryAlignment: 2 ** (memoryPower ?? 0),
        tableSlots: tableSlots ?? 0,
        tableAlignment: 2 ** (tablePower ?? 0),
      };
    } else if (kind === kinds.libraries)
      for (let left = reader.number(); left > 0; left -= 1) libraries.push(reader.text());
    else if (kind === kinds.imports) {
      for (let left = reader.number(); left > 0; left -= 1) {
        reader.text();
        const name = reader.text();
        if ((reader.number() & bindingMask) === weakBinding) weak.add(name);
      }
    }
    reader.at = end;
  }
  return { ...sizes, libraries, weak };
}

const wasm = "\0asm";
/** The magic numbers of native libraries on Linux, Windows and macOS. */
const native = /^(?:\x7fELF|MZ|[\xca-\xcf]\xfa\xed\xfe|\xca\xfe\xba\xbe)/;
const compile = "emcc -O2 -sSIDE_MODULE=1 -sWASM_BIGINT -I sqlite extension.c -o extension.wasm (docs/extensions.md)";

const startOf = (bytes: Uint8Array): string => new TextDecoder("latin1").decode(bytes.subarray(0, 4));

/** Returns whether a file is WASM or a native library. */
export const isLibrary = (bytes: Uint8Array): boolean => startOf(bytes) === wasm || native.test(startOf(bytes));

/** Compiles an extension's file, once for all threads. Rejects with a reason if it can't be loaded. */
export async function compileExtension(bytes: Uint8Array): Promise<WebAssembly.Module> {
  const start = startOf(bytes);
  if (native.test(start)) throw new TypeError(`native code can't be loaded. Compile the source as WASM: ${compile}`);
  if (start !== wasm) throw new TypeError(`expected a WASM file. Compile an extension like this: ${compile}`);
  const module = await WebAssembly.compile(new Uint8Array(bytes));
  if (needsOf(module) === null) throw new TypeError(`not position-independent. Compile it like this: ${compile}`);
  return WebAssembly.compile(withExtensionChecks(bytes));
}
