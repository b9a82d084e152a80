/** sql/vectors: libSQL's vector functions, and its vector index as an expression index over compact codes. */
export { distanceOf, inWasm, type Metric } from "./distances.ts";
export { dimensionsMax } from "./formats.ts";
export { vectorBuiltIns } from "./functions.ts";
export {
  adoptVectorIndexes,
  createVectorIndex,
  dropShadowTables,
  isVectorIndex,
  libsqlIndexes,
  vectorIndexes,
} from "./index-ddl.ts";
export { withoutColumnOption } from "./index-definition.ts";
