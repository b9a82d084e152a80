/** The module that `scripts/build/console-bundle.ts` builds. Types are checked without it. */
declare module "*/dist/console/files.js" {
  /** All files by their paths below `/console/`. */
  export const files: ReadonlyMap<string, import("./built-file.ts").BuiltFile>;
}
