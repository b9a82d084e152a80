/** One file of the console, as `scripts/build/console-bundle.ts` builds it. */
export interface BuiltFile {
  readonly type: string;
  /** Hash of the content. */
  readonly hash: string;
  readonly isGzip: boolean;
  readonly base64: string;
}
