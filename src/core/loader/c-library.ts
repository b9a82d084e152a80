import type { Heap } from "../sql/sqlite/mod.ts";
import { printed } from "./printf.ts";
import type { TypedFunction, WasmFunction } from "./typed-functions.ts";

/** The functions of SQLite's build on which our libc is built. */
interface Allocator {
  malloc(bytes: number): number;
  free(pointer: number): void;
  realloc(pointer: number, bytes: number): number;
}

interface LibraryPorts extends Allocator {
  readonly heap: Heap;
  nowMs(): number;
  /** Returns the C function that a function pointer refers to. */
  functionAt(pointer: number): WasmFunction;
}

const rangeError = 68;
const longTextBytes = 1000;

const digits = [48, 57] as const;
const capitals = [65, 90] as const;
const smalls = [97, 122] as const;

const giveUp = (why: string): never => {
  throw new Error(why);
};

/** Returns a minimal libc for modules that don't bring their own: memory, strings, numbers, sorting, time and math. */
export function cLibrary(ports: LibraryPorts): ReadonlyMap<string, TypedFunction> {
  const { heap, malloc, free, realloc } = ports;
  const functions = new Map<string, TypedFunction>();
  const add = (names: string, types: string, call: TypedFunction["call"]): void => {
    for (const name of names.split(" ")) functions.set(name, { types, call });
  };
  const errno = malloc(4);
  const lengthOf = (at: number): number => heap.bytes.indexOf(0, at) - at;
  const copy = (into: number, from: number, length: number): number => {
    heap.bytes.copyWithin(into, from, from + length);
    return into;
  };
  const copyText = (into: number, from: number): number => copy(into, from, lengthOf(from) + 1);
  const fill = (at: number, byte: number, length: number): number => {
    heap.bytes.fill(byte, at, at + length);
    return at;
  };

  add("malloc", "pi", malloc);
  add("free", "vp", free);
  add("realloc", "ppi", realloc);
  add("calloc", "pii", (count: number, size: number) => {
    const bytes = (count >>> 0) * (size >>> 0);
    const at = bytes < 2 ** 32 ? malloc(bytes) : 0;
    return at === 0 ? 0 : fill(at, 0, bytes);
  });
  add("memcpy memmove", "pppi", copy);
  add("memset", "ppii", fill);

  const compare = (a: number, b: number, length: number, isText: boolean, fold = (byte: number) => byte): number => {
    const { bytes } = heap;
    for (let at = 0; at < length; at += 1) {
      const [left, right] = [fold(bytes[a + at] ?? 0), fold(bytes[b + at] ?? 0)];
      if (left !== right) return left - right;
      if (isText && left === 0) return 0;
    }
    return 0;
  };
  const isIn = (byte: number, ranges: readonly (readonly [number, number])[]): boolean =>
    ranges.some(([first, last]) => byte >= first && byte <= last);
  const lower = (byte: number): number => (isIn(byte, [capitals]) ? byte + 32 : byte);
  const upper = (byte: number): number => (isIn(byte, [smalls]) ? byte - 32 : byte);
  const whole = Number.POSITIVE_INFINITY;
  add("memcmp", "ippi", (a: number, b: number, length: number) => compare(a, b, length >>> 0, false));
  add("strcmp", "ipp", (a: number, b: number) => compare(a, b, whole, true));
  add("strncmp", "ippi", (a: number, b: number, length: number) => compare(a, b, length >>> 0, true));
  add("strcasecmp", "ipp", (a: number, b: number) => compare(a, b, whole, true, lower));
  add("strncasecmp", "ippi", (a: number, b: number, length: number) => compare(a, b, length >>> 0, true, lower));

  const find = (at: number, length: number, byte: number): number => {
    const found = heap.bytes.subarray(at, at + length).indexOf(byte & 255);
    return found === -1 ? 0 : at + found;
  };
  add("strlen", "ip", lengthOf);
  add("memchr", "ppii", (at: number, byte: number, length: number) => find(at, length, byte));
  add("strchr", "ppi", (at: number, byte: number) => find(at, lengthOf(at) + 1, byte));
  add("strrchr", "ppi", (at: number, byte: number) => {
    const found = heap.bytes.subarray(at, at + lengthOf(at) + 1).lastIndexOf(byte & 255);
    return found === -1 ? 0 : at + found;
  });
  add("strstr", "ppp", (at: number, part: number) => {
    const length = lengthOf(part);
    const last = at + lengthOf(at) - length;
    for (let from = at; from <= last; from += 1) if (compare(from, part, length, false) === 0) return from;
    return 0;
  });
  add("strcpy", "ppp", copyText);
  add("strncpy", "pppi", (into: number, from: number, length: number) => {
    const copied = Math.min(length, lengthOf(from));
    copy(into, from, copied);
    fill(into + copied, 0, length - copied);
    return into;
  });
  add("strcat", "ppp", (into: number, from: number) => {
    copyText(into + lengthOf(into), from);
    return into;
  });
  add("strdup", "pp", (from: number) => {
    const at = malloc(lengthOf(from) + 1);
    return at === 0 ? 0 : copyText(at, from);
  });

  const ofKind = (names: string, ...ranges: readonly (readonly [number, number])[]): void =>
    add(names, "ii", (byte: number) => (isIn(byte, ranges) ? 1 : 0));
  ofKind("isdigit", digits);
  ofKind("isalpha", capitals, smalls);
  ofKind("isalnum", digits, capitals, smalls);
  ofKind("isupper", capitals);
  ofKind("islower", smalls);
  ofKind("isxdigit", digits, [65, 70], [97, 102]);
  ofKind("isspace", [9, 13], [32, 32]);
  ofKind("iscntrl", [0, 31], [127, 127]);
  ofKind("isprint", [32, 126]);
  ofKind("isgraph", [33, 126]);
  ofKind("ispunct", [33, 47], [58, 64], [91, 96], [123, 126]);
  add("toupper", "ii", upper);
  add("tolower", "ii", lower);

  const shortText = (at: number): string => new TextDecoder("latin1").decode(heap.text(at).subarray(0, longTextBytes));
  const parseWhole = (at: number, end: number, base: number): bigint => {
    const [start = "", sign = "", prefix = ""] = /^\s*([+-]?)(0[xX](?=[\da-fA-F]))?/.exec(shortText(at)) ?? [];
    const isHexadecimal = prefix !== "" && (base === 0 || base === 16);
    const from = start.length - (isHexadecimal ? 0 : prefix.length);
    const text = shortText(at);
    const radix = base !== 0 ? base : isHexadecimal ? 16 : text[from] === "0" ? 8 : 10;
    let [value, used] = [0n, from];
    for (; used < text.length; used += 1) {
      const digit = Number.parseInt(text[used] ?? "", 36);
      if (!(digit < radix)) break;
      value = value * BigInt(radix) + BigInt(digit);
    }
    if (end !== 0) heap.setWord(end, used === from ? at : at + used);
    return sign === "-" ? -value : value;
  };
  const clamp = (value: bigint, bits: bigint): bigint => {
    const [least, most] = [-(2n ** (bits - 1n)), 2n ** (bits - 1n) - 1n];
    if (value >= least && value <= most) return value;
    heap.setWord(errno, rangeError);
    return value < least ? least : most;
  };
  const parseReal = (at: number, end: number): number => {
    const [text = "", sign = "", word = ""] =
      /^\s*([+-]?)(inf(?:inity)?|nan|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/i.exec(shortText(at)) ?? [];
    if (end !== 0) heap.setWord(end, at + text.length);
    const value = /^i/i.test(word) ? Number.POSITIVE_INFINITY : Number(word);
    return sign === "-" ? -value : value;
  };
  add("atoi atol", "ip", (at: number) => Number(clamp(parseWhole(at, 0, 10), 32n)));
  add("strtol", "ippi", (at: number, end: number, base: number) => Number(clamp(parseWhole(at, end, base), 32n)));
  add("strtoul", "ippi", (at: number, end: number, base: number) =>
    Number(BigInt.asIntN(32, parseWhole(at, end, base))),
  );
  add("strtoll", "jppi", (at: number, end: number, base: number) => clamp(parseWhole(at, end, base), 64n));
  add("strtoull", "jppi", parseWhole);
  add("strtod", "dpp", parseReal);
  add("atof", "dp", (at: number) => parseReal(at, 0));

  // Heapsort needs scratch memory for only one element.
  add("qsort", "vpiip", (base: number, count: number, size: number, by: number): void => {
    const order = ports.functionAt(by);
    const spare = malloc(size);
    if (spare === 0) giveUp("no memory to sort");
    const place = (at: number): number => base + at * size;
    const isBefore = (a: number, b: number): boolean => Number(order(place(a), place(b))) < 0;
    const swap = (a: number, b: number): void => {
      copy(spare, place(a), size);
      copy(place(a), place(b), size);
      copy(place(b), spare, size);
    };
    const sift = (start: number, length: number): void => {
      let root = start;
      for (let child = root * 2 + 1; child < length; child = root * 2 + 1) {
        if (child + 1 < length && isBefore(child, child + 1)) child += 1;
        if (!isBefore(root, child)) return;
        swap(root, child);
        root = child;
      }
    };
    for (let root = (count >> 1) - 1; root >= 0; root -= 1) sift(root, count);
    for (let length = count - 1; length > 0; length -= 1) {
      swap(0, length);
      sift(0, length);
    }
    free(spare);
  });
  add("bsearch", "pppiip", (key: number, base: number, count: number, size: number, by: number) => {
    const order = ports.functionAt(by);
    let [from, to] = [0, count];
    while (from < to) {
      const middle = (from + to) >> 1;
      const found = Number(order(key, base + middle * size));
      if (found === 0) return base + middle * size;
      if (found < 0) to = middle;
      else from = middle + 1;
    }
    return 0;
  });

  const print = (into: number, size: number, format: number, given: number): number => {
    const bytes = printed(heap, format, given);
    if (size !== 0) {
      const shown = bytes.subarray(0, (size >>> 0) - 1);
      heap.bytes.set(shown, into);
      heap.bytes[into + shown.length] = 0;
    }
    return bytes.length;
  };
  // Emscripten's variants with an `i` are for formats without floating-point conversions.
  add("snprintf vsnprintf sniprintf", "ipipp", print);
  add("sprintf vsprintf siprintf", "ippp", (into: number, format: number, given: number) =>
    print(into, -1, format, given),
  );
  add("printf iprintf puts putchar", "ipp", () => 0);

  const setTime = (into: number): void => {
    const nowMs = ports.nowMs();
    new DataView(heap.bytes.buffer).setBigInt64(into, BigInt(Math.floor(nowMs / 1000)), true);
    heap.setWord(into + 8, (nowMs % 1000) * 1e6);
  };
  add("time", "jp", (into: number) => {
    const seconds = BigInt(Math.floor(ports.nowMs() / 1000));
    if (into !== 0) new DataView(heap.bytes.buffer).setBigInt64(into, seconds, true);
    return seconds;
  });
  add("clock_gettime", "iip", (_: number, into: number) => {
    setTime(into);
    return 0;
  });
  add("timespec_get", "ipi", (into: number, base: number) => {
    setTime(into);
    return base;
  });

  add("abort", "v", () => giveUp("abort()"));
  add("exit", "vi", (code: number) => giveUp(`exit(${code})`));
  add("__assert_fail", "vppip", (what: number, _: number, line: number) =>
    giveUp(`line ${line} expects ${heap.string(what)}`),
  );
  add("__errno_location", "p", () => errno);

  for (const name of [
    "acos",
    "acosh",
    "asin",
    "asinh",
    "atan",
    "atanh",
    "cbrt",
    "cos",
    "cosh",
    "exp",
    "expm1",
  ] as const)
    add(name, "dd", Math[name]);
  for (const name of ["log", "log10", "log1p", "log2", "sin", "sinh", "tan", "tanh"] as const)
    add(name, "dd", Math[name]);
  for (const name of ["atan2", "pow", "hypot"] as const) add(name, "ddd", Math[name]);
  add("fmod", "ddd", (a: number, b: number) => a % b);
  add("round", "dd", (value: number) => Math.sign(value) * Math.round(Math.abs(value)));
  return functions;
}
