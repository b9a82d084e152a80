import { Buffer } from "node:buffer";
import { expect, test } from "vitest";
import { directWrite } from "../../../src/core/library/direct-write.ts";

test.each([Buffer.from([1]), new Uint8Array([1])])(
  "an embedded write copies its BLOB parameter, so that the caller can modify the Buffer or Uint8Array afterwards",
  (blob) => {
    const sql = "INSERT INTO foo VALUES(:blob)";
    const [inOrder, named] = [directWrite(sql, [blob]), directWrite(sql, [{ blob }])];
    blob[0] = 2;
    expect(inOrder?.values).toEqual([new Uint8Array([1])]);
    expect(named?.values).toEqual([{ blob: new Uint8Array([1]) }]);
  },
);
