/** The packages whose code is in a bundle, and their licences. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Metafile } from "esbuild";
import { z } from "zod";

export interface ThirdParty {
  readonly name: string;
  readonly version: string;
  /** SPDX identifier of the licence. */
  readonly license: string;
  /** Text of the licence, or null if the package has no file with it. */
  readonly text: string | null;
}

const Manifest = z.object({
  name: z.string(),
  version: z.string(),
  license: z.string().optional(),
  /** The member's old form. */
  licenses: z.array(z.object({ type: z.string() })).default([]),
});

/** Its WASM goes beside each bundle. */
const sqlite = "node_modules/@sqlite.org/sqlite-wasm";

/** Packages without a licence file, and the source files whose first comments have their notices. */
const noticeFiles = new Map([["@bufbuild/protobuf", ["dist/esm/wire/binary-encoding.js", "dist/esm/wire/varint.js"]]]);

function noticeOf(path: string): string {
  const [comment] = /^(?:\/\/.*\n)+/.exec(readFileSync(path, "utf8")) ?? [];
  if (comment === undefined) throw new Error(`expected the notice of a licence at the top of ${path}`);
  return comment.replace(/^\/\/ ?/gm, "").trim();
}

/** Returns the packages in bundles, sorted by name. */
export function thirdParties(root: string, bundles: readonly Metafile[]): readonly ThirdParty[] {
  const dirs = new Set([sqlite]);
  for (const { inputs } of bundles.flatMap(({ outputs }) => Object.values(outputs))) {
    for (const path of Object.keys(inputs)) {
      const [dir] = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [];
      if (dir !== undefined) dirs.add(dir);
    }
  }
  return Array.from(dirs, (dir) => read(join(root, dir))).sort((a, b) => (a.name < b.name ? -1 : 1));
}

function read(dir: string): ThirdParty {
  const manifest = Manifest.parse(JSON.parse(readFileSync(join(dir, "package.json"), "utf8")));
  const license = manifest.license ?? manifest.licenses.map(({ type }) => type).join(" OR ");
  const file = readdirSync(dir).find((name) => /^licen[cs]e(?:\.\w+)?$/i.test(name));
  const text = file === undefined ? null : readFileSync(join(dir, file), "utf8").replaceAll("\r\n", "\n").trim();
  const notices = noticeFiles.get(manifest.name)?.map((path) => noticeOf(join(dir, path)));
  return { name: manifest.name, version: manifest.version, license, text: text ?? notices?.join("\n\n") ?? null };
}

/** Returns all licence texts, each once, below the names of its packages. Throws if a package has none. */
export function licenceTexts(packages: readonly ThirdParty[]): string {
  const names = new Map<string, string[]>();
  for (const { name, version, license, text } of packages) {
    // Apache's text names no owner, so that of another package will do.
    const found = text ?? packages.find((other) => license === "Apache-2.0" && other.license === license)?.text;
    if (found == null) throw new Error(`${name} comes without the text of its licence, ${license}`);
    names.set(found, [...(names.get(found) ?? []), `${name} ${version} (${license})`]);
  }
  const line = "=".repeat(80);
  return Array.from(names, ([text, owners]) => `${owners.join("\n")}\n\n${text}\n`).join(`\n${line}\n\n`);
}
