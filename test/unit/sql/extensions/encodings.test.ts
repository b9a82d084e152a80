import { expect, test } from "vitest";
import { encodingOf } from "../../../../src/core/sql/extensions/encodings.ts";

test.each([
  ["base32", "MZXW6Y=="],
  ["base32", "MZX====="],
  ["base32", "========"],
  ["base64", "YQ"],
  ["base64", "YQ \n"],
  ["base64", "YQ==    "],
  ["base64", "-_-_"],
])("%s refuses wrong padding, white space and other alphabets: %j", (name, text) => {
  expect(encodingOf(name).decode(text)).toBeNull();
});

test.each([
  ["base32", "MF======"],
  ["base64", "YR=="],
])("%s ignores the spare bits of the last letter in %s", (name, text) => {
  expect(encodingOf(name).decode(text)).toEqual(Uint8Array.of(0x61));
});
