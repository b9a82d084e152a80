import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { openStoreUrl, type ReplicaPlace } from "../../../../src/core/backup/objects/mod.ts";
import { blockingFiles } from "../../../../src/core/ports/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { ltxFiles, readFixture, replicas } from "../../../support/ltx-fixtures.ts";
import { StoreHarness, sourcesOf } from "../objects/store-harness.ts";

/** A state as `litestream restore` writes it. */
export interface ExpectedState {
  /** RFC 3339. */
  readonly timestamp: string;
  readonly bytes: number;
  readonly sha256: string;
}

/** Returns the states of a replica among the fixtures, by TXID. */
export function expectedStates(replica: string): ReadonlyMap<string, ExpectedState> {
  const text = readFileSync(join(replicas, "expected.json"), "utf8");
  const all: Readonly<Record<string, { readonly states: Readonly<Record<string, ExpectedState>> }>> = JSON.parse(text);
  return new Map(Object.entries(all[replica]?.states ?? {}));
}

/** A replica in memory. */
export class ReplicaHarness {
  readonly files = new FaultyFiles();
  readonly place: ReplicaPlace;

  /** `replica`: the name of a fixture directory. */
  constructor(replica: string | null = null) {
    const opened = openStoreUrl("file:///replica", {
      ...sourcesOf(new StoreHarness([])),
      dirs: blockingFiles(this.files),
    });
    if (!opened.ok) throw new Error(opened.error);
    this.place = opened.value;
    if (replica === null) return;
    for (const path of ltxFiles(replica))
      this.put(relative(join(replicas, replica), path).replaceAll("\\", "/"), readFixture(path));
  }

  /** Stores a file: `ltx/0/NAME`. */
  put(path: string, bytes: Uint8Array): void {
    const whole = `/replica/${path}`;
    this.files.makeDir(whole.slice(0, whole.lastIndexOf("/")));
    const file = this.files.open(whole, "create");
    file.writeAt(bytes, 0);
    file.close();
  }

  /** Returns the names of a level's files. */
  names(level: number): readonly string[] {
    return this.files.list(`/replica/ltx/${level}`);
  }

  remove(level: number, names: readonly string[] = this.names(level)): void {
    for (const name of names) this.files.remove(`/replica/ltx/${level}/${name}`);
  }
}
