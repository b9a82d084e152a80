import xxhash from "xxhash-wasm";

/** The hash functions XXH64 and XXH32. They detect torn writes and bit rot, not forgery. */
export interface Hasher {
  hash64(bytes: Uint8Array, seed?: bigint): bigint;
  /** Only for file formats that require it. */
  hash32(bytes: Uint8Array): number;
}

let loading: Promise<Hasher> | null = null;

/** Loads the hash functions. They have no state, so the whole thread shares them. */
export function createHasher(): Promise<Hasher> {
  loading ??= xxhash().then(({ h64Raw, h32Raw }) => ({
    hash64: (bytes, seed) => h64Raw(bytes, seed),
    hash32: (bytes) => h32Raw(bytes),
  }));
  return loading;
}
