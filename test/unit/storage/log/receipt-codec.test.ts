import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { decodeReplies } from "../../../../src/core/storage/log/mod.ts";
import {
  decodeKeyRecord,
  decodeReceiptSnapshot,
  earlyLoadIdOf,
  encodeKeyRecord,
  encodeReceiptSnapshot,
  loadRecordOf,
  renameRecordOf,
  type SavedReceipts,
  subjectOfKey,
} from "../../../../src/core/storage/log/receipt-codec.ts";

test.for([
  [
    1n,
    "ff010000 06000000 0000000000002440 f9ffffffffffffff 61",
    { type: "receipt", seq: 10, digest: -7n, failed: true },
  ],
  [1n, "ff000000 06000000 0000000000002340 0700000000000000", { type: "uncommitted", seq: 10 }],
  [4n, "ff000000 00000000 0000000000000000 feffffffffffffff", { type: "renamed", source: 2n ** 64n - 2n }],
  [2n, "ff010000 00000000 0000000000002440 0000000000000000", { type: "loaded", index: 10 }],
] as const)("a key's record keeps the stored form that data directories have (%#)", ([forwardId, hex, expected]) => {
  const bytes = new Uint8Array(Buffer.from(hex.replaceAll(" ", ""), "hex"));
  const { record } = decodeKeyRecord(forwardId, logIndex(10), bytes);
  expect(record).toMatchObject(expected);
  expect(encodeKeyRecord(record)).toEqual(bytes);
});

test("records keep the IDs that data directories have", () => {
  expect([0n, 2n].map((tries) => subjectOfKey("0000000000000004", tries))).toEqual([5n, 9n]);
  expect(loadRecordOf().forwardId).toBe(2n);
  expect(renameRecordOf("a", "b").forwardId).toBe(0xe60a3e92767207ean);
  expect(loadRecordOf("a").forwardId).toBe(0xe60a3e92767207e8n);
  expect(earlyLoadIdOf(loadRecordOf("a").forwardId)).toBe(0xe60a3e92767207ecn);
});

const folders = join(import.meta.dirname, "../../../fixtures/data-folders");
const files = readdirSync(folders, { recursive: true, encoding: "utf8" }).filter((path) =>
  path.endsWith("receipts.gz"),
);

test.each(files)("%s keeps all its records when it is read and saved again", (path) => {
  const file = gunzipSync(readFileSync(join(folders, path)));
  const saved = {
    index: logIndex(file.readDoubleLE(8)),
    forgottenSeq: file.readDoubleLE(16),
    replies: new Uint8Array(file.subarray(24)),
  };
  const snapshot = decodeReceiptSnapshot(saved);
  const encoded = encodeReceiptSnapshot(snapshot, Number.POSITIVE_INFINITY);
  const recordsOf = ({ replies }: SavedReceipts) => decodeReplies(replies)?.filter(({ response }) => response !== null);
  expect(recordsOf(encoded)).toEqual(recordsOf(saved));
  expect(decodeReceiptSnapshot(encoded)).toEqual(snapshot);
});
