import { type SqlArgument, type SqlFunction, StorageClass } from "../sqlite/mod.ts";
import { dimensionsMax, distanceOf, inWasm, type Metric } from "../vectors/mod.ts";
import { define, textAt } from "./define.ts";

const numberBytes = Float32Array.BYTES_PER_ELEMENT;

/** Returns the bytes of a vector that is given as a BLOB of 32-bit floats or as a JSON array. */
function vectorOf(value: SqlArgument): Uint8Array {
  const bytes = value.type === StorageClass.blob ? value.bytes : parse(textAt([value], 0));
  if (bytes.length === 0 || bytes.length % numberBytes !== 0)
    throw new Error(`a vector has ${numberBytes} bytes for each number, and this BLOB has ${bytes.length}`);
  if (bytes.length > dimensionsMax * numberBytes) throw new Error(`vectors have a limit of ${dimensionsMax} numbers`);
  return bytes;
}

function parse(text: string): Uint8Array {
  let numbers: unknown = null;
  try {
    numbers = JSON.parse(text);
  } catch {
    // The error below says what is expected.
  }
  if (!Array.isArray(numbers) || numbers.length === 0 || !numbers.every((number) => typeof number === "number"))
    throw new Error("a vector is a BLOB or a JSON array of numbers");
  return new Uint8Array(Float32Array.from(numbers).buffer);
}

function toJson(vector: Uint8Array): string {
  const numbers = new Float32Array(vector.slice().buffer);
  return `[${Array.from(numbers, (number) => number.toFixed(6)).join()}]`;
}

const distance = (name: string, metric: Metric): readonly SqlFunction[] =>
  define(name, [2], (values) => {
    const [a = [], b = []] = values.map((value) => new Float32Array(vectorOf(value).slice().buffer));
    return distanceOf(metric, a, b);
  }).map((general) => ({ ...general, inWasm: inWasm(metric, vectorOf) }));

/** Defines a function of one vector. */
const ofVector = (
  name: string,
  call: (vector: Uint8Array) => ReturnType<SqlFunction["call"]>,
): readonly SqlFunction[] =>
  define(name, [1], ([value]) => call(value === undefined ? new Uint8Array() : vectorOf(value)));

export const vectorFunctions: readonly SqlFunction[] = [
  ...ofVector("vec_f32", (vector) => vector.slice()),
  ...ofVector("vec_to_json", toJson),
  ...ofVector("vec_length", (vector) => BigInt(vector.length / numberBytes)),
  ...distance("vec_distance_L2", "l2"),
  ...distance("vec_distance_cosine", "cosine"),
];
