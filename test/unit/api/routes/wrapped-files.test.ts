import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { FakeNode } from "./fake-node.ts";

const startingWith = (start: string): Uint8Array<ArrayBuffer> =>
  new Uint8Array(Buffer.from(start.padEnd(600, "\0"), "latin1"));
const tar = (mark: string): Uint8Array<ArrayBuffer> => startingWith("my.db".padEnd(257, "\0") + mark);
const encrypted = new Uint8Array(createHash("shake256", { outputLength: 4096 }).digest());
const form =
  '--------d74496d66958873e\r\nContent-Disposition: form-data; name="f"; filename="my.db"\r\n\r\nSQLite format 3';

describe.each(["/boot", "/db/load"])("%s with an unsupported file format", (route) => {
  test.each([
    ["a zip archive", startingWith("PK\x03\x04")],
    ["a 7z archive", startingWith("7z\xbc\xaf\x27\x1c")],
    ["compressed with xz", startingWith("\xfd7zXZ")],
    ["encrypted with age", startingWith("age-encryption.org/v1\n-> X25519")],
    ["compressed with zstd", startingWith("\x28\xb5\x2f\xfd")],
    ["compressed with bzip2", startingWith("BZh91AY&SY")],
    ["a tar archive", tar("ustar\0")],
    ["a tar archive", new Uint8Array(gzipSync(tar("ustar  ")))],
    ["an archive of pg_dump", startingWith("PGDMP\x01\x0e")],
    ["a PDF document", startingWith("%PDF-1.7")],
    ["SQLite's write-ahead log", startingWith("\x37\x7f\x06\x82")],
    ["SQLite's rollback journal", startingWith("\xd9\xd5\x05\xf9\x20\xa1\x63\xd7")],
    ["binary, but not a SQLite database. If it is encrypted", encrypted],
    ["a form", startingWith(form)],
  ])("an uploaded database that is %s is rejected with a 400 that names the format", async (name, body) => {
    const node = new FakeNode();
    const response = await node.post(route, body);
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(` is ${name}`)]);
    expect(node.calls).toEqual([]);
  });
});
