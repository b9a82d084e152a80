import { gunzipSync, unzipSync } from "fflate/browser";
import { codeOf, done, failed, messageOf, type Outcome } from "../base/mod.ts";
import type { Files } from "../ports/mod.ts";
import type { ExtensionFile } from "../sql/extensions/mod.ts";
import { compileExtension, isLibrary } from "./side-module.ts";

/** Limit on the total size of an archive's files. */
const unpackedBytesMax = 256 * 1024 * 1024;

/** Fields of a tar header, which has 512 bytes. */
const tar = { block: 512, name: 100, size: 124, sizeEnd: 136, type: 156 } as const;

const decoder = new TextDecoder();

/** Returns the files of a zip archive by name. Throws if it contains directories. */
function unzip(bytes: Uint8Array): ReadonlyMap<string, Uint8Array> {
  let sum = 0;
  const found = unzipSync(bytes, {
    filter: ({ name, originalSize }) => {
      if (name.includes("/")) throw new TypeError("zip file contains subdirectories");
      sum += originalSize;
      if (sum > unpackedBytesMax) throw new TypeError("the zip file's content is too big");
      return true;
    },
  });
  return new Map(Object.entries(found));
}

/** The same for a gzipped tar archive. */
function untar(packed: Uint8Array): ReadonlyMap<string, Uint8Array> {
  const sizeBytes = new DataView(packed.buffer, packed.byteOffset + packed.length - 4, 4).getUint32(0, true);
  if (sizeBytes > unpackedBytesMax) throw new TypeError("the tar.gz file's content is too big");
  const bytes = gunzipSync(packed);
  const files = new Map<string, Uint8Array>();
  for (let at = 0; at + tar.block <= bytes.length;) {
    const header = bytes.subarray(at, at + tar.block);
    const [name = ""] = decoder.decode(header.subarray(0, tar.name)).split("\0");
    if (name === "") break;
    const size = Number.parseInt(decoder.decode(header.subarray(tar.size, tar.sizeEnd)), 8);
    if (!(size >= 0)) throw new TypeError("the tar.gz file is damaged");
    const type = String.fromCharCode(header[tar.type] ?? 0);
    const plain = name.replace(/^\.\//, "");
    const start = at + tar.block;
    if (plain.includes("/") || (type === "5" && plain !== ""))
      throw new TypeError("tar.gz file contains subdirectories");
    if (type === "0" || type === "\0") files.set(plain, bytes.subarray(start, start + size));
    at = start + Math.ceil(size / tar.block) * tar.block;
  }
  return files;
}

function readBytes(files: Files, path: string): Uint8Array {
  using file = files.open(path, "read");
  const bytes = new Uint8Array(file.sizeBytes());
  return bytes.subarray(0, file.readAt(bytes, 0));
}

/** JavaScript and TypeScript files are imported by path, because they may import other files. */
const script = /\.[cm]?[jt]s$/;

/** Returns a file's bytes, or the path of a script. */
const contentOf = (files: Files, path: string): Uint8Array | string =>
  script.test(path) ? path : readBytes(files, path);

const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
const startsWith = (bytes: Uint8Array, start: readonly number[]): boolean =>
  start.every((byte, at) => bytes[at] === byte);
/** The magic numbers of archives. */
const [zip, gzip] = [
  [0x50, 0x4b, 3, 4],
  [0x1f, 0x8b],
];

/** Returns the names of a directory's non-hidden files, or null if the path is not a directory. */
function listDir(files: Files, path: string): readonly string[] | null {
  try {
    return files.list(path).filter((name) => !name.startsWith("."));
  } catch (error) {
    if (codeOf(error) === "ENOTDIR") return null;
    throw error;
  }
}

const fromDir = "extensions from directory";

/** Returns whether a file in a directory may be an extension, as opposed to a README or `package.json`. */
const mayBeExtension = ([name, content]: readonly [string, Uint8Array | string]): boolean =>
  typeof content === "string" || name.endsWith(".wasm") || isLibrary(content);

/** Returns the files at a path, and the path's kind for error messages. The content decides the kind, not the name. */
function open(files: Files, path: string): readonly [string, () => ReadonlyMap<string, Uint8Array | string>] {
  const names = listDir(files, path);
  if (names !== null) {
    const read = () =>
      new Map(names.map((name) => [name, contentOf(files, `${path}/${name}`)] as const).filter(mayBeExtension));
    return [fromDir, read];
  }
  const bytes = contentOf(files, path);
  if (typeof bytes === "string") return ["extension from file", () => new Map([[baseName(path), bytes]])];
  if (startsWith(bytes, zip)) return ["extensions from zip file", () => unzip(bytes)];
  if (startsWith(bytes, gzip)) return ["extensions from tar.gz file", () => untar(bytes)];
  return ["extension from file", () => new Map([[baseName(path), bytes]])];
}

/**
 * Reads and compiles the extensions at these paths, which may be files, directories, or zip and tar.gz archives. If two files have the same
 * name, the later one wins. `importScript` is called with the path of each JavaScript module. It returns the value for `ExtensionFile`, or
 * null for a module without `register`, which may be a helper for other modules in its directory.
 */
export async function readExtensionFiles(
  files: Files,
  paths: readonly string[],
  importScript: (path: string) => Promise<unknown>,
): Promise<Outcome<readonly ExtensionFile[]>> {
  const found = new Map<string, unknown>();
  for (const path of paths) {
    let kind = "extension from file";
    let current = "";
    try {
      const [opened, read] = open(files, path);
      kind = opened;
      for (const [name, content] of read()) {
        current = `${name}: `;
        if (typeof content === "string") {
          const module = await importScript(content);
          if (module !== null) found.set(name, module);
          else if (kind !== fromDir) throw new TypeError("the module must export a function `register`");
        } else if (script.test(name)) throw new TypeError("JavaScript can't be in an archive");
        else found.set(name, await compileExtension(content));
      }
    } catch (error) {
      return failed(`failed to load ${kind}: ${current}${messageOf(error)}`);
    }
  }
  return done([...found].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, module]) => ({ name, module })));
}
