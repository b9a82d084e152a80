/** The commits of the numbered releases, oldest first. Each names a directory of `test/fixtures/data-folders`. */
export const releaseCommits = {
  "0.1.0": "4db68345",
  "0.2.0": "fa38d638",
  "0.3.0": "b848e083",
  "0.4.0": "8b73869d",
  "0.5.0": "9c5b919e",
  "0.6.0": "ddec83c4",
  "0.7.0": "31b5cff8",
  "0.8.0": "371ca5bb7",
} as const;

/** The release that upgrades roll from, and whose responses `test/fixtures/corpus` has. */
export const lastVersion = "0.8.0";
export const lastCommit: string = releaseCommits[lastVersion];
