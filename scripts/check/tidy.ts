/**
 * Checks the project's rules that neither the compiler nor Biome knows (`biome.json` bans globals in the core). Each message names the alternative.
 * `node scripts/check/tidy.ts`
 */
import { join } from "node:path";
import { codeOnly, type Finding, lineAt, readSources, report, type SourceFile } from "./source-text.ts";

interface Rule {
  /** The forbidden pattern. */
  readonly pattern: RegExp;
  /** Paths for which the rule holds. */
  readonly where: RegExp;
  /** `code` skips comments and strings; `text` searches them too. */
  readonly within: "code" | "text";
  readonly message: string;
}

const core = /^src\/core\//;
const anywhere = /^(?:src|scripts|test)\//;

const rules: readonly Rule[] = [
  {
    pattern: /\bnew Date\(\s*\)/g,
    where: core,
    within: "code",
    message: "new Date() reads the wall clock, use the Clock port",
  },
  {
    pattern: /\b(?:Math\.sumPrecise|Error\.isError)\b/g,
    where: /^src\//,
    within: "code",
    message: "not every runtime has this function right: use a loop, or isError from base",
  },
  {
    pattern: /(?<!function )\b(?:btoa\b|atob\b(?!\(\w+Wasm\)))/g,
    where: /^src\//,
    within: "code",
    message: "use toBase64 or Uint8Array.fromBase64: atob is only for the constants of WASM modules",
  },
  {
    pattern: /\binstanceof (?:Uint8Array|ArrayBuffer|Date|Error|Promise)\b/g,
    where: /^src\/(?:runtime|core\/(?!cli\/|base\/realms\.ts))/,
    within: "code",
    message: "instanceof fails across realms, as under Jest: use isBytes, isArrayBuffer, isDate, isError or isPromise",
  },
  {
    pattern: /\basync\b|\bawait\b|\bPromise\b/g,
    where: /^src\/core\/(?:consensus\/(?:raft|node)|storage\/(?:log|pages)|peers\/wire)\//,
    within: "code",
    message: "this module is synchronous: emit the work as an output and receive its completion as an input",
  },
  {
    pattern: /\b(?:timeout|delay|interval|elapsed|deadline|latency)\??: (?:readonly )?(?:number|bigint)\b/gi,
    where: /^(?:src|scripts)\//,
    within: "code",
    message: "a duration needs its unit in its name: write timeoutMs, delayTicks, …",
  },
  {
    pattern: /\bJSON\.parse\b|\b(?:decode|Response)\([\w.]*(?:reply|answer|result)[\w.]*\.body\)/g,
    where: /^src\/core\/(?:server|requests)\//,
    within: "code",
    message: "don't read the text of a reply: use its failure, or run the SQL with OwnSql",
  },
  {
    pattern: /(?<=(?:[;{})]|\belse)\s+)[\w.#?]*(?:connection|context|owner)\.(?:run\w*|read)\(/g,
    where: /^src\/core\/(?:sql|storage)\//,
    within: "code",
    message: "the result of this SQL is dropped: check it, use mustRun, or write void if a failure changes nothing",
  },
  {
    pattern: /\bas unknown as\b/g,
    where: core,
    within: "code",
    message: "a double cast hides a mistake: write a type guard, or give the value its type where it is made",
  },
  {
    pattern: /\/\/ ?@ts-|\/\* ?@ts-/g,
    where: anywhere,
    within: "text",
    message: "@ts-… comments are banned: fix the type",
  },
  {
    pattern: /\b(?:TODO|FIXME|XXX|HACK)\b/g,
    where: anywhere,
    within: "text",
    message: "finish it now, or open an issue: the tree holds no notes to self",
  },
  {
    pattern: /(?<![\w/.])\/(?:root|work|home\/\w+)\//g,
    where: anywhere,
    within: "text",
    message: "no path of one machine belongs in the tree: use import.meta.dirname or a temporary directory",
  },
  {
    pattern: /\b(?:http-api|operations|DESIGN|STYLE)(?:\.md)? §/g,
    where: anywhere,
    within: "text",
    message: "this document is not in the repository: state the rule, or name a page of docs/",
  },
  {
    pattern: /(?<![A-Za-z])(?:parting|manner|patience)s?(?![a-z])|(?:Parting|Manner|Patience|Outline)s?(?![a-z])/g,
    where: /^src\//,
    within: "code",
    message: "use the field's own term: connection draining, options, timeouts, summary",
  },
  {
    pattern: /\bformat(?: [!=]==|:) "(?:commit|record|databases)"/g,
    where: /^src\/(?!core\/peers\/wire\/)/,
    within: "text",
    message: "only SQL has a format: tell other kinds of Work apart by their endpoint",
  },
  { pattern: /[ \t]+$/gm, where: anywhere, within: "text", message: "white space at the end of a line" },
];

/** DELETE is missing, because it is also a method of HTTP. */
const keywords =
  "alter|attach|autoincrement|begin|collate|commit|create|distinct|drop|explain|from|insert|join|last_insert_rowid|natural|order|pragma|" +
  "random|release|replace|returning|rollback|savepoint|select|table|temp|trigger|unique|update|using|vacuum|values|view|virtual|where|with|without";
const keyword = (words: string, flags: string): RegExp => new RegExp(`(?<![\\w-])(?:${words})(?![\\w-])`, flags);
const [anyKeyword, capitalKeyword] = [keyword(keywords, "i"), keyword(keywords.toUpperCase(), "")];
/** Parts of patterns for SQL's comments and strings. */
const scannerParts = ["--[^\\n]", "--.*", "\\/\\*.", "\\/\\*[", "|'')", "''[^']", "`[^`]", "/'[^']*'|"];

/**
 * Returns whether a regular expression reads raw SQL. Keywords in that have any case, or capitals in the schema, whereas a pattern
 * for the result of `codeOf` has them in lower case and needs no flag.
 */
function readsSql(literal: string): boolean {
  const letters = literal.replace(/\\./g, " ");
  const hasKeyword = (/\/[a-z]*i[a-z]*$/.test(literal) ? anyKeyword : capitalKeyword).test(letters);
  return hasKeyword || scannerParts.some((part) => literal.includes(part));
}

/** A pattern that is built from a string, which `readsSql` checks like a literal. */
const builtPattern = /(?:RegExp\(\s*(?:String\.raw)?|String\.raw)(["`])(.*?)\1(?:,\s*"(\w+)")?/g;
const sqlMessage =
  "a pattern can't tell SQL's code from its comments and strings: use sql/words, or match `codeOf` in lower case";

/** These files contain the forbidden patterns themselves. */
const exempt = new Set(["scripts/check/tidy.ts", "test/repo/tidy.test.ts"]);

const vagueName = /(?:^|[-/])(?:utils?|helpers?|misc|common|stuff)(?:\.test)?\.tsx?$/;

/** Checks sources. A rule applies by path. */
export function checkTidy(sources: readonly SourceFile[]): readonly Finding[] {
  const findings: Finding[] = [];
  for (const source of sources) {
    const { path, text } = source;
    if (exempt.has(path)) continue;
    const checkPattern = (literal: string, offset: number): void => {
      if (/^src\/(?!core\/sql\/words\/)/.test(path) && readsSql(literal))
        findings.push({ path, line: lineAt(text, offset), message: sqlMessage });
    };
    const code = codeOnly(text, false, checkPattern);
    for (const { 2: pattern, 3: flags = "", index } of text.matchAll(builtPattern))
      checkPattern(`/${pattern}/${flags}`, index);
    for (const rule of rules) {
      if (!rule.where.test(path)) continue;
      const searched = rule.within === "code" ? code : text;
      for (const match of searched.matchAll(rule.pattern)) {
        findings.push({ path, line: lineAt(searched, match.index ?? 0), message: rule.message });
      }
    }
    if (vagueName.test(path))
      findings.push({ path, line: 1, message: "name the file after the concept that it holds" });
  }
  return findings;
}

if (import.meta.main) {
  const sources = readSources(join(import.meta.dirname, "../.."), ["src", "scripts", "test"]);
  process.exitCode = report(checkTidy(sources), `tidy: ${sources.length} files follow the conventions`);
}
