import type { DatabaseFacts } from "../../auth/mod.ts";
import type { LogIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { type LocalOperations, localSql } from "../../requests/local/mod.ts";
import { internalOptions } from "../../service/mod.ts";
import { vacatedQuery } from "../../sql/request/mod.ts";
import { optionsOf } from "../../sql/results/mod.ts";
import { urgentRows } from "./urgent-rows.ts";

const namesMax = 4_096;
const readOptions = internalOptions("none", optionsOf({ associative: true }), 5_000);

interface OpenNode {
  readonly host: Pick<NodeHost, "node" | "shortReads" | "store">;
  readonly local: Pick<LocalOperations, "statements">;
}

interface Vacancy {
  readonly time: number | null;
}

/** Tells authorization about the named databases, as of this node's latest commit. */
export class CatalogueFacts implements DatabaseFacts {
  readonly #openNode: () => OpenNode | null;
  /** The answers at one commit. It is replaced instead of cleared, so that a lookup from before a drop fills the discarded one. */
  #known: { readonly index: LogIndex; readonly times: Map<string, number | null> } | null = null;

  /** `openNode` returns null while the node accepts no requests. */
  constructor(openNode: () => OpenNode | null) {
    this.#openNode = openNode;
  }

  areUsed(): boolean {
    const open = this.#openNode();
    return open === null || open.host.store.settings.current.databases === true;
  }

  vacatedMs(name: string): ReturnType<DatabaseFacts["vacatedMs"]> {
    const open = this.#openNode();
    if (open === null) return "unavailable";
    const index = open.host.node.commitIndex;
    if (this.#known?.index !== index || this.#known.times.size >= namesMax) this.#known = { index, times: new Map() };
    const { times } = this.#known;
    const known = times.get(name);
    if (known !== undefined) return known;
    return readVacancy(open, name).then((rows) => {
      if (rows === null) return "unavailable";
      const time = rows[0]?.time ?? null;
      times.set(name, time);
      return time;
    });
  }
}

async function readVacancy({ host, local }: OpenNode, name: string): Promise<readonly Vacancy[] | null> {
  const sql = vacatedQuery(name);
  const rows = await urgentRows<Vacancy>(host, "sqlite_drops", sql, []);
  if (rows !== null) return rows;
  const read = await localSql(local).query<Vacancy>([sql], readOptions);
  return read.ok ? read.value : null;
}
