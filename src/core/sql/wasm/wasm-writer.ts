/** The first bytes of a module: the magic number and the format's version. */
export const header: readonly number[] = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];

/** Numbers of a module's sections, which have this order. */
export const Section = { types: 1, imports: 2, functions: 3, globals: 6, exports: 7, code: 10 } as const;

/** First byte of a function's type. */
export const functionType = 0x60;

/** Returns a number that is not negative in LEB128. */
export function number(value: number): readonly number[] {
  const bytes: number[] = [];
  for (let rest = value; ; rest >>>= 7) {
    if (rest < 128) return [...bytes, rest];
    bytes.push((rest & 127) | 128);
  }
}

/** Encodes a string of less than 128 bytes, prefixed with its length. */
export const text = (value: string): readonly number[] => [value.length, ...new TextEncoder().encode(value)];
