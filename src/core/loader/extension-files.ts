import { codeOf, done, failed, messageOf, type Outcome } from "../base/mod.ts";
import type { Files } from "../ports/mod.ts";
import type { ExtensionFile } from "../sql/extensions/mod.ts";
import { untar, unzip } from "./archives.ts";
import { compileExtension, isLibrary } from "./side-module.ts";

function readBytes(files: Files, path: string): Uint8Array {
  const file = files.open(path, "read");
  try {
    const bytes = new Uint8Array(file.sizeBytes());
    return bytes.subarray(0, file.readAt(bytes, 0));
  } finally {
    file.close();
  }
}

/** JavaScript and TypeScript are imported by their path: they may import other files. */
const script = /\.[cm]?[jt]s$/;

/** Returns a file's bytes, or the path of a script. */
const contentOf = (files: Files, path: string): Uint8Array | string =>
  script.test(path) ? path : readBytes(files, path);

const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
const startsWith = (bytes: Uint8Array, start: readonly number[]): boolean =>
  start.every((byte, at) => bytes[at] === byte);
/** First bytes of archives. */
const [zip, gzip] = [
  [0x50, 0x4b, 3, 4],
  [0x1f, 0x8b],
];

/** Returns the names of a folder's visible files, or null if the path is no folder. */
function listFolder(files: Files, path: string): readonly string[] | null {
  try {
    return files.list(path).filter((name) => !name.startsWith("."));
  } catch (error) {
    if (codeOf(error) === "ENOTDIR") return null;
    throw error;
  }
}

const fromFolder = "extensions from directory";

/** Returns whether a file in a folder may be an extension. A README or `package.json` may lie beside them. */
const mayBeExtension = ([name, content]: readonly [string, Uint8Array | string]): boolean =>
  typeof content === "string" || name.endsWith(".wasm") || isLibrary(content);

/** Returns the files at a path, and the path's kind for error messages. The content decides the kind, not the name. */
function open(files: Files, path: string): readonly [string, () => ReadonlyMap<string, Uint8Array | string>] {
  const names = listFolder(files, path);
  if (names !== null) {
    const read = () =>
      new Map(names.map((name) => [name, contentOf(files, `${path}/${name}`)] as const).filter(mayBeExtension));
    return [fromFolder, read];
  }
  const bytes = contentOf(files, path);
  if (typeof bytes === "string") return ["extension from file", () => new Map([[baseName(path), bytes]])];
  if (startsWith(bytes, zip)) return ["extensions from zip file", () => unzip(bytes)];
  if (startsWith(bytes, gzip)) return ["extensions from tar.gz file", () => untar(bytes)];
  return ["extension from file", () => new Map([[baseName(path), bytes]])];
}

/**
 * Reads and compiles the extensions at the paths: files, zip and tar.gz archives, folders. Of two files with one name, the
 * later wins. `importScript` gets the paths of JavaScript modules. It returns the module's value for `ExtensionFile`, or null for
 * a module without `register`. In a folder, other modules may import such a module.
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
          else if (kind !== fromFolder) throw new TypeError("the module must export a function `register`");
        } else if (script.test(name)) throw new TypeError("JavaScript can't be in an archive");
        else found.set(name, await compileExtension(content));
      }
    } catch (error) {
      return failed(`failed to load ${kind}: ${current}${messageOf(error)}`);
    }
  }
  return done([...found].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, module]) => ({ name, module })));
}
