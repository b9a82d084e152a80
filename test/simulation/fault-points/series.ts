/** A series is one scenario with one fault, which strikes at each of its points in turn. */
import { Rng } from "../../support/rng.ts";
import { type Fault, faults } from "./faults.ts";
import { libraryPaths } from "./library-paths.ts";
import { libsqlPaths } from "./libsql-paths.ts";
import { outboxPaths } from "./outbox-paths.ts";
import type { Path } from "./path.ts";
import { rqlitePaths } from "./rqlite-paths.ts";
import { type Workload, workloads } from "./workloads.ts";

export interface Series {
  readonly name: string;
  readonly path: Path;
  readonly workload: Workload;
  readonly isTenant: boolean;
  /**
   * A busy node has neighbors in the same group, records changes, has reserved row IDs, and gets keys and table rules where the path
   * takes them. On a quiet one the write is alone, and has to open the connection.
   */
  readonly isBusy: boolean;
  readonly fault: Fault;
}

export interface SeriesChoice {
  /** Each of these words, which commas separate, must occur in the name of a series. */
  readonly words: string;
  /** About how many points of each series are tried. Null for all. */
  readonly pointsEach: number | null;
}

const fewPoints = 30;

function isPossible({ path, isTenant, fault }: Series): boolean {
  if (path.needs === "long writes" && !isTenant) return false;
  // A file that exceeds the quota is refused by its size, before any page is written.
  return fault.kind !== "quota" || (isTenant && path.replacesAll !== true);
}

const settings = [false, true].flatMap((isTenant) => [false, true].map((isBusy) => ({ isTenant, isBusy })));

/** Returns a path's series for one fault. */
function seriesOf(pathName: string, path: Path, fault: Fault): Series[] {
  const all = (path.workloads ?? (["rows"] as const)).flatMap((workloadName) =>
    settings.map((setting) => {
      const place = `${setting.isBusy ? "busy" : "quiet"} ${setting.isTenant ? "tenant" : "default database"}`;
      const name = `${pathName} / ${workloadName} / ${place} / ${fault.lasts ? "lasting" : "single"} ${fault.kind}`;
      return { name, path, workload: workloads[workloadName], ...setting, fault };
    }),
  );
  return all.filter(isPossible);
}

/**
 * Trying every point of all series takes many hours. The core series have each path with each fault: in all its scenarios if the fault
 * has few points, and otherwise in one, which differs from fault to fault.
 */
function* everySeries(): Generator<Series> {
  for (const [pathNumber, [pathName, path]] of Object.entries({
    ...rqlitePaths,
    ...libsqlPaths,
    ...libraryPaths,
    ...outboxPaths,
  }).entries())
    for (const [faultNumber, fault] of faults.entries()) {
      const all = seriesOf(pathName, path, fault);
      const chosen = all[(pathNumber + 3 * faultNumber) % all.length];
      for (const series of all)
        yield series === chosen || fault.usualPoints <= fewPoints
          ? { ...series, name: `${series.name} (core)` }
          : series;
    }
}

/** Returns the series in a mixed order, so that any range of seeds is a fair sample. */
export function seriesNamed(words: string): readonly Series[] {
  const isNamed = ({ name }: Series) => words.split(",").every((word) => name.includes(word.trim()));
  const chosen = [...everySeries()].filter((series) => isPossible(series) && isNamed(series));
  if (chosen.length === 0) throw new Error(`expected words from the name of a series, found "${words}"`);
  return new Rng(1, "series").shuffled(chosen);
}
