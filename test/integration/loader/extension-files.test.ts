import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { zipSync } from "fflate";
import { afterAll, expect, test } from "vitest";
import { readExtensionFiles } from "../../../src/core/loader/extension-files.ts";
import { files } from "../../../src/runtime/shared/mod.ts";

const tempDir = mkdtempSync(join(tmpdir(), "quolite-extensions-"));
afterAll(() => rmSync(tempDir, { recursive: true }));

const dir = join(tempDir, "folder");
mkdirSync(join(dir, "inner"), { recursive: true });
copyFileSync("test/fixtures/extensions/rot13.wasm", join(dir, "rot13.wasm"));
writeFileSync(join(tempDir, "native.so"), "\x7fELF");
writeFileSync(join(tempDir, "inner.zip"), zipSync({ "a/b.wasm": new Uint8Array(4) }));
writeFileSync(join(tempDir, "broken.zip"), "PK\x03\x04nonsense");
writeFileSync(join(tempDir, "broken.tar.gz"), Uint8Array.of(0x1f, 0x8b, 8, 0, 1, 2, 3, 4));
writeFileSync(join(tempDir, "readme"), "nonsense");
// GNU tar takes a drive letter for a host, and the tar of macOS would add a file with each file's attributes.
const inTempDir = { cwd: tempDir, env: { ...process.env, COPYFILE_DISABLE: "1" } };
execFileSync("tar", ["-czf", "flat.tar.gz", "-C", "folder", "rot13.wasm"], inTempDir);
execFileSync("tar", ["-czf", "deep.tar.gz", "folder"], inTempDir);

const damaged = join(tempDir, "damaged");

test("an extension file or archive that is corrupted at any offset is read or rejected with a reason", async () => {
  const sources = ["folder/rot13.wasm", "flat.tar.gz"].map((name) => readFileSync(join(tempDir, name)));
  const source = fc.constantFrom(...sources);
  await fc.assert(
    fc.property(source, fc.nat(), fc.nat(255), fc.boolean(), async (whole, place, byte, isCut) => {
      const bytes = Uint8Array.from(whole);
      const at = place % bytes.length;
      bytes[at] = byte;
      writeFileSync(damaged, isCut ? bytes.subarray(0, at) : bytes);
      const found = await readExtensionFiles(files, [damaged], async (path) => path);
      if (!found.ok) expect(found.error).toMatch(/^failed to load extensions? from [\w. ]+: /);
    }),
    { numRuns: 300 },
  );
});

const read = async (...names: readonly string[]) => {
  const found = await readExtensionFiles(
    files,
    names.map((name) => join(tempDir, name)),
    async (path) => path,
  );
  return found.ok ? found.value.map(({ name }) => name) : found.error;
};

test("extensions load from files, directories and archives, and duplicate names are loaded once", async () => {
  for (const path of ["folder", "folder/", "folder/rot13.wasm", "flat.tar.gz"])
    expect(await read(path)).toEqual(["rot13.wasm"]);
  expect(await read("folder", "flat.tar.gz")).toEqual(["rot13.wasm"]);
});

test.each([
  [
    "native.so",
    /^failed to load extension from file: native.so: .*native code can't be loaded. Compile the source as WASM: emcc /,
  ],
  ["readme", /^failed to load extension from file: readme: expected a WASM file. /],
  ["inner.zip", /^failed to load extensions from zip file: zip file contains subdirectories$/],
  ["broken.zip", /^failed to load extensions from zip file: /],
  ["broken.tar.gz", /^failed to load extensions from tar.gz file: /],
  ["deep.tar.gz", /^failed to load extensions from tar.gz file: tar.gz file contains subdirectories$/],
])("the extension loader rejects %s with an explanation", async (name, message) =>
  expect(await read(name)).toMatch(message),
);
