/** TypeScript source for the checks of this repository: the files, their imports, and their code without comments. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface SourceFile {
  /** Path from the root of the repository, with `/`. */
  readonly path: string;
  readonly text: string;
}

/** Returns all `.ts` and `.tsx` files of the directories, sorted by path. A missing directory has none. */
export function readSources(root: string, dirs: readonly string[]): readonly SourceFile[] {
  const files: SourceFile[] = [];
  const walk = (dir: string): void => {
    for (const entry of readdirSync(join(root, dir), { withFileTypes: true })) {
      const path = `${dir}/${entry.name}`;
      if (entry.isDirectory()) {
        if (entry.name !== "node_modules") walk(path);
      } else if (/\.tsx?$/.test(entry.name)) {
        files.push({ path, text: readFileSync(join(root, path), "utf8") });
      }
    }
  };
  const present = new Set(readdirSync(root));
  for (const dir of dirs) if (present.has(dir.split("/")[0] ?? "")) walk(dir);
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** Characters and words after which `/` begins a regular expression. After anything else it divides. */
const beforeRegExp = /(?:^|[=(,:;!&|?{}[+\-*%~^<>]|\b(?:return|typeof|case|in|of|delete|void|throw|new|else))\s*$/;

/**
 * Replaces comments by spaces, and the contents of strings and regular expressions unless `keepStrings` is set. Lines
 * and columns stay the same. `onRegExp` receives each regular expression with its flags, and its offset.
 */
export function codeOnly(
  text: string,
  keepStrings = false,
  onRegExp?: (literal: string, offset: number) => void,
): string {
  let code = "";
  let at = 0;
  /** For each open template literal, the number of open braces inside its `${`. */
  const templates: number[] = [];
  const blank = (from: number, to: number): string => text.slice(from, to).replace(/[^\n]/g, " ");
  const quoted = (end: number): void => {
    code += keepStrings ? text.slice(at, end) : text.charAt(at) + blank(at + 1, end - 1) + text.charAt(end - 1);
    at = end;
  };
  const templateEnd = (from: number): number => {
    for (let i = from; i < text.length; i++) {
      if (text[i] === "\\") i++;
      else if (text[i] === "`") return i + 1;
      else if (text[i] === "$" && text[i + 1] === "{") {
        templates.push(0);
        return i + 2;
      }
    }
    return text.length;
  };
  while (at < text.length) {
    const two = text.slice(at, at + 2);
    const one = two.charAt(0);
    const depth = templates.at(-1);
    if (two === "//") {
      const end = text.indexOf("\n", at);
      const to = end < 0 ? text.length : end;
      code += blank(at, to);
      at = to;
    } else if (two === "/*") {
      const end = text.indexOf("*/", at + 2);
      const to = end < 0 ? text.length : end + 2;
      code += blank(at, to);
      at = to;
    } else if (one === '"' || one === "'") {
      let end = at + 1;
      while (end < text.length && text[end] !== one && text[end] !== "\n") end += text[end] === "\\" ? 2 : 1;
      quoted(Math.min(end + 1, text.length));
    } else if (one === "`") {
      quoted(templateEnd(at + 1));
    } else if (one === "}" && depth === 0) {
      templates.pop();
      quoted(templateEnd(at + 1));
    } else if (one === "/" && beforeRegExp.test(code.slice(-40))) {
      let end = at + 1;
      let inClass = false;
      while (end < text.length && text[end] !== "\n" && (inClass || text[end] !== "/")) {
        if (text[end] === "[") inClass = true;
        if (text[end] === "]") inClass = false;
        end += text[end] === "\\" ? 2 : 1;
      }
      onRegExp?.(text.slice(at, end + 1) + /^[a-z]*/.exec(text.slice(end + 1, end + 9))?.[0], at);
      quoted(Math.min(end + 1, text.length));
    } else {
      if (depth !== undefined && one === "{") templates[templates.length - 1] = depth + 1;
      if (depth !== undefined && one === "}") templates[templates.length - 1] = depth - 1;
      code += one;
      at++;
    }
  }
  return code;
}

export interface Import {
  readonly specifier: string;
  /** Removed by type stripping: `import type`, `export type`, or only `type` names in the braces. */
  readonly typeOnly: boolean;
  readonly line: number;
}

/** Returns every static import, re-export and dynamic `import("…")` of a file, in order. */
export function importsOf(text: string): readonly Import[] {
  const code = codeOnly(text, true);
  const found: Import[] = [];
  const statement =
    /^[ \t]*(?:import|export)\b\s*(type\b)?([^;"'`=()]*?)\bfrom\s*["']([^"']+)["']|^[ \t]*import\s*["']([^"']+)["']|\bimport\(\s*["']([^"']+)["']/gm;
  for (const match of code.matchAll(statement)) {
    const [, typeWord, names, from, bare, dynamic] = match;
    const specifier = from ?? bare ?? dynamic ?? "";
    const braces = names?.match(/^\s*\{([^}]*)\}\s*$/)?.[1];
    const listed = (braces ?? "").split(",").map((name) => name.trim());
    const allTypes = braces !== undefined && listed.every((name) => name === "" || name.startsWith("type "));
    const line = lineAt(code, (match.index ?? 0) + match[0].search(/\S/));
    found.push({ specifier, typeOnly: typeWord !== undefined || allTypes, line });
  }
  return found;
}

/** Returns the 1-based line of an offset. */
export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let i = text.indexOf("\n"); i >= 0 && i < offset; i = text.indexOf("\n", i + 1)) line++;
  return line;
}

/** One mistake that a check has found. */
export interface Finding {
  readonly path: string;
  readonly line: number;
  readonly message: string;
}

/** Prints findings as `path:line message`, and returns the exit code. */
export function report(findings: readonly Finding[], done: string): number {
  for (const { path, line, message } of findings) console.error(`${path}:${line} ${message}`);
  console.log(findings.length === 0 ? done : `${findings.length} findings`);
  return findings.length === 0 ? 0 : 1;
}
