/** storage/ltx: encodes and decodes LTX files, Litestream's format for changed pages. */
export { DatabaseFile } from "./database-file.ts";
export {
  encodeLtxHeader,
  type LtxHeader,
  type LtxTimes,
  ltxHeaderBytes,
  ltxName,
  newerVersionError,
  parseLtxHeader,
  parseLtxName,
  parseTxid,
  type Txid,
  type TxidRange,
  txid,
  txidText,
} from "./header.ts";
export { type LtxPage, LtxReader } from "./ltx-reader.ts";
export { LtxWriter } from "./ltx-writer.ts";
export { packBlock, packedBytesMax, unpackBlock } from "./lz4-block.ts";
export { readPageIndex, trailerBytes as ltxTrailerBytes } from "./page-index.ts";
export { lockPage } from "./page-order.ts";
