import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Parts of the paths of files, from the longest to the rest. A long one at the end would leave a core idle. */
const longest = [
  "/test/e2e/simulation/",
  "/test/e2e/large-data/",
  "/test/e2e/runtimes/",
  "/test/e2e/upgrade/",
  "/test/e2e/clients/",
  "/test/e2e/library/leases.",
  "/test/e2e/browser/",
  "/test/e2e/clustering/",
  "/test/e2e/edge/",
  "/test/e2e/exactly-once/",
  "/test/e2e/backups/",
  "",
];

const rankOf = ({ moduleId }: TestSpecification): number => longest.findIndex((part) => moduleId.includes(part));

/** Starts the longest files of each project first. On a clean checkout, vitest knows only their sizes. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project);
    return [...projects.values()].flatMap((own) => own.toSorted((one, other) => rankOf(one) - rankOf(other)));
  }
}
