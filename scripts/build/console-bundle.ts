/**
 * Builds the console from `src/console` into `dist/console/files.js`: one module with all its files, compressed. A node imports it
 * when a browser first asks, so bundles and executables contain it like any other code.
 * `node scripts/build/console-bundle.ts`
 */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, extname, join, relative } from "node:path";
import { gzipSync } from "node:zlib";
import { build, type Metafile, type OutputFile } from "esbuild";
import { minify } from "terser";
import type { BuiltFile } from "../../src/core/api/console/built-file.ts";

const root = join(import.meta.dirname, "../..");
const dir = join(root, "dist/console");

const types: Readonly<Record<string, string>> = {
  "": "text/html; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".ico": "image/svg+xml",
  ".woff2": "font/woff2",
};

function builtFile(path: string, bytes: Uint8Array): BuiltFile {
  const type = types[extname(path)];
  if (type === undefined) throw new Error(`the console has no content type for ${path}`);
  // Fonts are compressed already. Browsers accept Brotli only over HTTPS and from localhost.
  const isGzip = !path.endsWith(".woff2");
  const hash = createHash("sha256").update(bytes).digest("base64url").slice(0, 16);
  // A lower `memLevel` than the default makes shorter blocks, which compress some of these files slightly better.
  // Level 9 gains nothing on Node, and compresses them worse on Bun and Deno.
  const choices = isGzip ? [5, 6, 7].map((memLevel) => gzipSync(bytes, { level: 8, memLevel })) : [bytes];
  const packed = choices.reduce((best, other) => (other.length < best.length ? other : best));
  return { type, hash, isGzip, base64: Buffer.from(packed).toString("base64") };
}

/** Terser chooses names that compress better than esbuild's. It is slow, so the large views that load later do without it. */
async function shrunk({ path, contents, text }: OutputFile): Promise<Uint8Array> {
  if (!/^(?:app|chunk-.*)\.js$/.test(basename(path))) return contents;
  const { code = text } = await minify(text, { module: true, ecma: 2020 });
  return Buffer.from(code);
}

/** Builds the console. Returns a list of the files in its bundles. */
export async function bundleConsole(): Promise<Metafile> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: { "static/js/app": "src/console/main.tsx", "static/css/style": "src/console/style/style.css" },
    outdir: dir,
    chunkNames: "static/js/[name]-[hash]",
    assetNames: "static/fonts/[name]-[hash]",
    loader: { ".woff2": "file" },
    bundle: true,
    splitting: true,
    minify: true,
    format: "esm",
    target: "es2023",
    charset: "utf8",
    legalComments: "none",
    logLevel: "warning",
    metafile: true,
    write: false,
  });
  const contents: readonly (readonly [path: string, bytes: Uint8Array])[] = [
    ["", readFileSync(join(root, "src/console/index.html"))],
    ["static/favicon.ico", readFileSync(join(root, "src/console/icon.svg"))],
    ...(await Promise.all(
      outputFiles.map(async (file) => [relative(dir, file.path).replaceAll("\\", "/"), await shrunk(file)] as const),
    )),
  ];
  const files = contents.map(([path, bytes]) => [path, builtFile(path, bytes)]);
  const out = join(dir, "files.js");
  mkdirSync(dir, { recursive: true });
  // Other builds and nodes may read it meanwhile.
  writeFileSync(`${out}.${process.pid}`, `export const files = new Map(${JSON.stringify(files, null, 2)});\n`);
  renameSync(`${out}.${process.pid}`, out);
  return metafile;
}

/** Builds the console before tests. */
export async function setup(): Promise<void> {
  await bundleConsole();
}

if (import.meta.main) await bundleConsole();
