import { Buffer } from "node:buffer";
import { expect, test } from "vitest";
import { directWrite } from "../../../src/core/library/direct-write.ts";

test.each([Buffer.from([1]), new Uint8Array([1])])(
  "a direct write copies its BLOB parameter, whether it is a Buffer or a Uint8Array",
  (blob) => {
    const sql = "INSERT INTO foo VALUES(:blob)";
    const [inOrder, named] = [directWrite(sql, [blob]), directWrite(sql, [{ blob }])];
    blob[0] = 2;
    expect(inOrder?.values).toEqual([new Uint8Array([1])]);
    expect(named?.values).toEqual([{ blob: new Uint8Array([1]) }]);
  },
);
