/** Reproducible vectors, and the true nearest neighbours among them. */

/** Returns normally distributed numbers. */
export function normalNumbers(seed: number): () => number {
  let state = seed;
  const uniform = (): number => {
    state = (state + 0x9e3779b9) | 0;
    const mixed = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
    const again = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
    return (((again ^ (again >>> 15)) >>> 0) + 0.5) / 2 ** 32;
  };
  return () => Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform());
}

/** Vectors around `clusters` centres. `spread` is their distance from the centre as a share of its length. */
export function clusteredVectors(count: number, dimensions: number, clusters: number, spread: number): Float32Array[] {
  const normal = normalNumbers(count + dimensions);
  const centres = Array.from({ length: clusters }, () => Float32Array.from({ length: dimensions }, normal));
  return Array.from({ length: count }, (_, at) =>
    (centres[at % clusters] as Float32Array).map((one) => one + spread * normal()),
  );
}

export const blobOf = (vector: Float32Array): Uint8Array => new Uint8Array(vector.slice().buffer);

export function distance(metric: "cosine" | "l2", a: Float32Array, b: Float32Array): number {
  let [product, squaresA, squaresB] = [0, 0, 0];
  for (let at = 0; at < a.length; at++) {
    const x = a[at] ?? 0;
    const y = b[at] ?? 0;
    product += x * y;
    squaresA += x * x;
    squaresB += y * y;
  }
  return metric === "l2"
    ? Math.sqrt(Math.max(0, squaresA + squaresB - 2 * product))
    : 1 - product / Math.sqrt(squaresA * squaresB);
}

/** Returns the positions of the nearest `count` vectors, nearest first. */
export function nearest(
  metric: "cosine" | "l2",
  vectors: readonly Float32Array[],
  query: Float32Array,
  count: number,
): number[] {
  const distances = vectors.map((vector) => distance(metric, vector, query));
  return [...vectors.keys()].sort((a, b) => (distances[a] ?? 0) - (distances[b] ?? 0)).slice(0, count);
}

/** SQL for the index keys of three fixed vectors, whose dimensions need padding, two transforms and truncation. */
export const pinnedCodesSql = `SELECT hex(libsql_vector_idx(vector('[' || (
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < value) SELECT group_concat(i * i % 97 - 40) FROM n
  ) || ']'), 'column=F32_BLOB(' || value || ')')) AS code FROM json_each('[3, 384, 3072]')`;
/** The SHA-256 of those keys, joined by commas. If it changes, existing indexes become corrupt. */
export const pinnedCodesHash = "122156387dcdb3328b252df9d9eabc016477043d70102091fbf04822fa010217";
