import { type BuiltIns, type Heap, type SqlArgument, type SqlFunction, StorageClass } from "../sqlite/mod.ts";
import { codeOf } from "./codes.ts";
import { distanceOf, inWasm, type Metric } from "./distances.ts";
import { encode, finite, textOf, type VectorType, vectorOf } from "./formats.ts";
import { columnOf, indexFunction, notAnIndex, ofColumn } from "./index-definition.ts";
import { topK } from "./top-k.ts";

const decoder = new TextDecoder();

/** SQLite prefers a function with a fixed number of arguments, so these take any number and a user's function of the same name wins. */
const define = (name: string, count: number | null, call: SqlFunction["call"]): SqlFunction => ({
  name,
  parameters: null,
  isDeterministic: true,
  call(values, context) {
    if (values.length !== (count ?? values.length)) throw new Error(`wrong number of arguments: expected ${count}`);
    return call(values, context);
  },
});

const conversion = (name: string, type: VectorType): SqlFunction =>
  define(name, 1, ([value]) => {
    const given = finite(vectorOf(value, type === "F64" ? type : "F32"));
    // Rounding to 8 bits a second time could change the numbers.
    return type === "F8" && given.type === type ? (value?.bytes.slice() ?? null) : encode(given, type);
  });

const distance = (name: string, metric: Metric): SqlFunction => ({
  ...define(name, 2, ([first, second]) => {
    const [a, b] = [finite(vectorOf(first)), finite(vectorOf(second))];
    if (a.type !== b.type) throw new Error(`expected vectors of one type, found ${a.type} and ${b.type}`);
    if (a.type !== "F1BIT") return distanceOf(metric, a.numbers, b.numbers);
    if (metric === "l2") throw new Error("1-bit vectors have no L2 distance");
    // As in libSQL, this is the number of bits that differ.
    return Math.round(distanceOf(metric, a.numbers, b.numbers) * (a.numbers.length / 2));
  }),
  inWasm: inWasm(metric, (value) => encode(vectorOf(value))),
});

function indexKey(values: readonly SqlArgument[]): Uint8Array | null {
  const column = values.length < 2 ? null : columnOf(decoder.decode(values.at(-1)?.bytes.subarray(0, 64)));
  if (column === null) throw new Error(notAnIndex);
  if (values[0]?.type === StorageClass.null) return null;
  return codeOf(ofColumn(column, vectorOf(values[0]), true));
}

const functions: readonly SqlFunction[] = [
  conversion("vector", "F32"),
  conversion("vector32", "F32"),
  conversion("vector64", "F64"),
  conversion("vector16", "F16"),
  conversion("vectorb16", "FB16"),
  conversion("vector8", "F8"),
  conversion("vector1bit", "F1BIT"),
  define("vector_extract", 1, ([value]) => textOf(vectorOf(value))),
  distance("vector_distance_cos", "cosine"),
  distance("vector_distance_l2", "l2"),
  define(indexFunction, null, indexKey),
];

/** See `SqlitePorts.builtIns`. */
export function vectorBuiltIns(heap: Heap, revealSchema: (connection: number) => void): BuiltIns {
  const search = topK(heap, revealSchema);
  return { ...search, functions: [...functions, ...search.functions] };
}
