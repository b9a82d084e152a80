import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { bundleClient } from "../../scripts/build/package-bundle.ts";

test("quolite/client is one file of under 45 kB with gzip, and uses no runtime-specific API", async () => {
  const dir = mkdtempSync(join(tmpdir(), "quolite-client-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  await bundleClient(dir);
  const text = readFileSync(join(dir, "client.js"), "utf8");
  expect(gzipSync(text).length).toBeLessThan(45_000);
  expect(text).not.toMatch(/\bimport\s*["{*]|\brequire\(|\bprocess\.|\bBuffer\b|WebAssembly/);
});
