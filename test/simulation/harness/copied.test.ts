import { expect, test } from "vitest";
import { copied } from "./copied.ts";

test("the simulator copies a message as structuredClone does, sharing no memory with the original", () => {
  const buffer = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8).buffer;
  const message = {
    type: "all",
    nothing: null,
    missing: undefined,
    big: 2n ** 63n,
    list: [1, "two", [true], { deep: { deeper: Number.NaN } }],
    bytes: new Uint8Array(buffer, 2, 3),
    words: new Uint32Array(buffer, 4, 1),
    buffer,
    map: new Map([[1, new Set(["a"])]]),
  };
  const copy = copied(message);
  expect(copy).toEqual(structuredClone(message));
  expect(copy.bytes.buffer).toBe(copy.buffer);
  expect(copy.buffer).not.toBe(buffer);
  message.bytes[0] = 99;
  expect(copy.bytes[0]).toBe(3);
});

test("the simulator's message copy detaches transferred buffers, and leaves the others usable", () => {
  const [moved, kept] = [Uint8Array.of(1, 2, 3, 4), Uint8Array.of(5)];
  const message = { part: moved.subarray(1, 3), whole: moved, kept, buffer: moved.buffer };
  const copy = copied(message, [moved.buffer]);
  expect([...copy.part, ...copy.whole, ...copy.kept]).toEqual([2, 3, 1, 2, 3, 4, 5]);
  expect(copy.part.buffer).toBe(copy.buffer);
  expect(moved.buffer.detached).toBe(true);
  expect(kept).toHaveLength(1);
});

test("the simulator's message copy keeps a SharedArrayBuffer shared", () => {
  const cells = new Int32Array(new SharedArrayBuffer(8));
  const copy = copied({ cells });
  copy.cells[1] = 7;
  expect(cells[1]).toBe(7);
});
