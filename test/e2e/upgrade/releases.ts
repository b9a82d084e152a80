/** The commits of the numbered releases, oldest first. Each names a directory of `test/fixtures/corpus` and of `data-folders`. */
export const releaseCommits = {
  "0.1.0": "4db68345",
  "0.2.0": "fa38d638",
  "0.3.0": "b848e083",
  "0.4.0": "8b73869d",
  "0.5.0": "9c5b919e",
  "0.6.0": "ddec83c4",
  "0.7.0": "31b5cff8",
} as const;
export type Version = keyof typeof releaseCommits;

export const versions = Object.keys(releaseCommits) as readonly Version[];
export const lastVersion: Version = "0.7.0";
