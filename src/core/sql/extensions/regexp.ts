import { RE2JS } from "re2js";
import { equalBytes } from "../../base/mod.ts";
import type { FunctionContext, SqlArgument, SqlFunction } from "../sqlite/mod.ts";
import { define, integerAt, LimitedText, textAt } from "./define.ts";

// JavaScript's own regular expressions can backtrack exponentially: `(a+)+$` would stall a node. RE2 takes time
// proportional to the text's length times the pattern's size.

const patternLengthMax = 8192;
/** Limit for the text's length times the pattern's size: a few seconds in the worst case. */
const workMax = 2 ** 28;
/** Patterns that stay compiled. */
const patternsMax = 32;

/** The same product between two interrupt checks: some milliseconds. */
const workPerCheck = 2 ** 18;

/** Smaller searches are not checked, because a checked one is slower. */
const checkedWorkMin = 2 ** 22;

/** The internals of RE2 through which every search passes. Its engines read the text with `step`. */
interface Engine {
  executeEngine(input: { step(at: number): number }, ...rest: readonly unknown[]): unknown;
}

/** Compiles a pattern whose searches check for an interrupt while they read the text. RE2 has no public hook for such a check. */
function compileChecked(pattern: string, readsPerCheck: number, check: () => void): RE2JS {
  const compiled = RE2JS.compile(pattern);
  const engine: Engine = compiled.re2();
  const execute = engine.executeEngine.bind(engine);
  let reads = 0;
  engine.executeEngine = (input, ...rest) => {
    const step = input.step.bind(input);
    input.step = (at) => {
      if (++reads % readsPerCheck === 0) check();
      return step(at);
    };
    return execute(input, ...rest);
  };
  return compiled;
}

/** Compiles patterns, and keeps the most recently used. */
class Patterns {
  readonly #compiled = new Map<string, RE2JS>();
  /** The last pattern. Most statements have only one, and comparing its bytes saves a fifth of a scan with short texts. */
  #last: { readonly bytes: Uint8Array; readonly compiled: RE2JS } | null = null;

  /** Returns the compiled pattern in argument `at`. Throws if it is invalid, or the text too long for it. */
  for(text: string, values: readonly SqlArgument[], at: number, context: FunctionContext): RE2JS {
    const bytes = values[at]?.bytes ?? new Uint8Array();
    if (this.#last === null || !equalBytes(this.#last.bytes, bytes)) {
      const pattern = textAt(values, at);
      const compiled = this.#compiled.get(pattern) ?? this.#compile(pattern);
      this.#last = { bytes: bytes.slice(), compiled };
    }
    const { compiled } = this.#last;
    const size = compiled.programSize();
    if (text.length * size > workMax) throw new Error("the text is too long for this pattern");
    if (text.length * size <= checkedWorkMin) return compiled;
    // An interrupt would leave the pattern's automata inconsistent, so this search compiles its own copy.
    return compileChecked(compiled.pattern(), Math.ceil(workPerCheck / size), context.checkInterrupt);
  }

  #compile(pattern: string): RE2JS {
    if (pattern.length > patternLengthMax) throw new Error(`patterns have a limit of ${patternLengthMax} characters`);
    const compiled = RE2JS.compile(pattern);
    const [oldest] = this.#compiled.keys();
    if (oldest !== undefined && this.#compiled.size >= patternsMax) this.#compiled.delete(oldest);
    this.#compiled.set(pattern, compiled);
    return compiled;
  }
}

/** Replaces all matches. `$1` to `$9` in the replacement stand for groups, `$0` for the whole match. */
function replaceAll(compiled: RE2JS, text: string, replacement: string, context: FunctionContext): string {
  // Every second part is a group's number.
  const parts = replacement.split(/\$(\d)/);
  const groups = compiled.groupCount();
  const matcher = compiled.matcher(text);
  const replaced = new LimitedText();
  let from = 0;
  while (matcher.find()) {
    // Each search may read the rest of the text.
    context.checkInterrupt();
    replaced.add(text.slice(from, matcher.start()));
    for (const [at, part] of parts.entries()) {
      if (at % 2 === 0) replaced.add(part);
      else if (Number(part) <= groups) replaced.add(matcher.group(Number(part)) ?? "");
    }
    from = matcher.end();
  }
  replaced.add(text.slice(from));
  return replaced.text;
}

/** Returns the functions with a store of compiled patterns, for one thread. */
export function regexpFunctions(): readonly SqlFunction[] {
  const patterns = new Patterns();
  const matches = (values: readonly SqlArgument[], patternAt: number, context: FunctionContext): boolean => {
    const text = textAt(values, 1 - patternAt);
    return patterns.for(text, values, patternAt, context).test(text);
  };
  const capture = (values: readonly SqlArgument[], context: FunctionContext): string | null => {
    const text = textAt(values, 0);
    const compiled = patterns.for(text, values, 1, context);
    const group = integerAt(values, 2, "the group");
    const matcher = compiled.matcher(text);
    return group >= 0 && group <= compiled.groupCount() && matcher.find() ? matcher.group(group) : null;
  };
  return [
    // `text REGEXP pattern`
    ...define("regexp", [2], (values, context) => matches(values, 0, context)),
    ...define("regexp_like", [2], (values, context) => matches(values, 1, context)),
    ...define("regexp_substr", [2], capture),
    ...define("regexp_capture", [2, 3], capture),
    ...define("regexp_replace", [3], (values, context) => {
      const text = textAt(values, 0);
      return replaceAll(patterns.for(text, values, 1, context), text, textAt(values, 2), context);
    }),
  ];
}
