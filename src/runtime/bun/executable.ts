/** Tells what kind of program is running. */

/** `scripts/build/compile.ts` defines this. */
declare const QUOLITE_AHEAD_OF_TIME: true | undefined;

/** The compiled executable keeps its files in a virtual file system. */
export const isCompiled: boolean = /^(?:\/\$bunfs|[A-Z]:[\\/]~BUN)[\\/]/.test(Bun.main);

/** True in an executable of machine code. It has no JIT compilers, so it interprets any code that it loads. */
export const isAheadOfTime: boolean = typeof QUOLITE_AHEAD_OF_TIME !== "undefined";
