/**
 * Joins files of a bundle that are always loaded together. esbuild makes one for each set of entries that share some code, and a
 * runtime needs up to a millisecond to find and open each of them.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, posix, relative } from "node:path";
import { type BuildOptions, build, type Metafile } from "esbuild";

type Outputs = Metafile["outputs"];

const isEntry = (outputs: Outputs, path: string): boolean => outputs[path]?.entryPoint !== undefined;

/** Returns the files that are loaded with an entry. */
export function loadedWith(outputs: Outputs, entry: string): ReadonlySet<string> {
  const loaded = new Set<string>();
  const add = (path: string): void => {
    if (loaded.has(path)) return;
    loaded.add(path);
    for (const { path: imported, kind, external } of outputs[path]?.imports ?? [])
      if (kind === "import-statement" && external !== true) add(imported);
  };
  add(entry);
  return loaded;
}

/** Returns a file's text with imports from `source` in place of imports from `members`. */
function redirected(
  text: string,
  source: string,
  members: ReadonlyMap<string, string>,
  renamed: ReadonlyMap<string, string>,
): string {
  const specifier = (from: string, names: string): string => {
    const [old = "", local = old] = names.trim().split(" as ");
    const name = renamed.get(`${from} ${old}`);
    if (name === undefined) throw new Error(`${from} does not export ${old}`);
    return name === local ? local : `${name} as ${local}`;
  };
  return text
    .replace(/\bimport\("\.[./]*\/([\w-]+\.js)"\)/g, (call: string, from: string) =>
      members.has(from) ? `import(${source})` : call,
    )
    .replace(
      /\bimport(?:\{([^{}"]*)\}from)?"\.[./]*\/([\w-]+\.js)";/g,
      (statement: string, names: string | undefined, from: string) => {
        if (!members.has(from)) return statement;
        const specifiers = names?.split(",").map((one) => specifier(from, one));
        return specifiers === undefined ? `import${source};` : `import{${specifiers.join()}}from${source};`;
      },
    );
}

/**
 * Joins these files of a bundle into the file `name` beside them. They must not load each other through files outside of the
 * group. Returns the new list of all files.
 */
export async function joinChunks(
  outputs: Outputs,
  group: readonly string[],
  name: string,
  options: BuildOptions & { readonly absWorkingDir: string },
): Promise<Outputs> {
  const root = options.absWorkingDir;
  const [first = ""] = group;
  const dir = join(root, dirname(first));
  // The exports of entries keep their names, which `import()` returns.
  const entriesFirst = group.toSorted((a, b) => Number(isEntry(outputs, b)) - Number(isEntry(outputs, a)));
  const members = new Map(entriesFirst.map((path) => [basename(path), path]));
  /** New names of exports, by file and old name. */
  const renamed = new Map<string, string>();
  const taken = new Set<string>();
  const lines = Array.from(members, ([file, path], place) => {
    const names = outputs[path]?.exports.map((old) => {
      const free = taken.has(old) ? `${old}$${place}` : old;
      if (free !== old && isEntry(outputs, path))
        throw new Error(`two files that are imported on demand export ${old}`);
      taken.add(free);
      renamed.set(`${file} ${old}`, free);
      return `${old} as ${free}`;
    });
    return `export{${names?.join()}}from"./${file}";`;
  });
  await build({
    ...options,
    stdin: { contents: lines.join("\n"), resolveDir: dir },
    outfile: join(dir, name),
    bundle: true,
    format: "esm",
    plugins: [
      {
        name: "other files",
        setup(bundler) {
          bundler.onResolve({ filter: /./ }, ({ path, kind }) => {
            if (!members.has(basename(path))) return { path, external: true };
            return kind === "dynamic-import" ? { path: `./${name}`, external: true } : undefined;
          });
        },
      },
    ],
  });
  const rest = Object.entries(outputs).filter(([path]) => !group.includes(path));
  for (const [path] of rest) {
    const file = join(root, path);
    const target = relative(dirname(file), join(dir, name)).replaceAll("\\", "/");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, redirected(text, `"${target.startsWith(".") ? target : `./${target}`}"`, members, renamed));
  }
  for (const path of group) rmSync(join(root, path));
  const imports = group.flatMap((path) => outputs[path]?.imports ?? []).filter(({ path }) => !group.includes(path));
  // esbuild lists files with forward slashes on every system.
  const joinedPath = posix.join(dirname(first), name);
  return {
    ...Object.fromEntries(
      rest.map(([path, output]) => [
        path,
        {
          ...output,
          imports: output.imports.map((one) => (group.includes(one.path) ? { ...one, path: joinedPath } : one)),
        },
      ]),
    ),
    [joinedPath]: {
      bytes: readFileSync(join(dir, name)).length,
      inputs: Object.assign({}, ...group.map((path) => outputs[path]?.inputs)),
      imports,
      exports: [...taken],
    },
  };
}
