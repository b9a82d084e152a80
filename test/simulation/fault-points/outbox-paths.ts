/** The ways in which a guest's outbox writes. The hub's mark is its answer, so the mark and the rows must agree at every point. */
import { present } from "../../../src/core/base/mod.ts";
import type { OutboxAnswer } from "../../../src/core/sql/request/mod.ts";
import { Violation } from "../harness/simulation.ts";
import { type Claim, firstOf } from "./claims.ts";
import type { Batch } from "./device.ts";
import type { Path } from "./path.ts";

const missingTable = "no such table: missing";
/** A quota is a lasting obstacle for a write that is too large for a database with some room left. */
const exceedsQuota = /doesn't fit into the \d{5,} bytes that are left/;

/** One write of a batch, with the set of the scenario's statements that it stores. */
interface Write {
  readonly sqls: readonly string[];
  readonly set: number;
}

const bodies: Record<Batch["format"], (sqls: readonly string[]) => unknown> = {
  json: (sqls) => sqls,
  single: (sqls) => ({ batch: { steps: sqls.map((sql) => ({ stmt: { sql } })) } }),
};

const oneEach = (statements: readonly string[]): Write[] =>
  statements.map((sql, at) => ({ sqls: [sql], set: 1 << at }));
const allInOne = (sqls: readonly string[]): Write[] => [{ sqls, set: firstOf(sqls.length) }];

/** Returns the set of statements that is stored according to a mark. */
function setOf({ through, rejections }: OutboxAnswer, writes: readonly Write[], isLastTry: boolean): number {
  let stored = 0;
  for (const [at, { set }] of writes.slice(0, through).entries()) {
    const error = rejections.find(({ position }) => position === at)?.error;
    if (error === undefined && set === 0) throw new Violation("a failing write is rejected", `write ${at}`);
    if (error === undefined) stored |= set;
    else if (!isLastTry && !exceedsQuota.test(error) && !(set === 0 && error.includes(missingTable)))
      throw new Violation("a passing obstacle rejects nothing", `write ${at}: ${error}`);
  }
  return stored;
}

/** The second write fails in its second statement, so it must be rejected and leave no trace. */
const outbox =
  (format: Batch["format"], split: typeof oneEach, isLastTry = false): Path["run"] =>
  async (client) => {
    const { statements, signal } = client;
    const device = present(client.device, "the path has a device");
    const failing = { sqls: ["INSERT INTO document(text) VALUES(hex(zeroblob(5000)))", "DELETE FROM missing"], set: 0 };
    const writes = split(statements).toSpliced(1, 0, failing);
    const answers: OutboxAnswer[] = [];
    await client.joinNeighbors();
    // A device goes on from the mark for as long as that advances.
    for (let after = 0; after < writes.length;) {
      const rest = writes.slice(after).map(({ sqls }) => bodies[format](sqls));
      const answer = await device.send({ format, after, isLastTry }, rest, signal);
      if (answer !== null) answers.push(answer);
      if (answer === null || answer.obstacle !== null || answer.through === after) break;
      after = answer.through;
    }
    const claim = async (): Promise<Claim> => {
      const mark = await device.mark();
      const told = answers.flatMap(({ rejections }) => rejections);
      const through = answers.at(-1)?.through ?? 0;
      const kept = mark.rejections.filter(({ position }) => position < through);
      if (mark.through < through || JSON.stringify(kept) !== JSON.stringify(told))
        throw new Violation("a mark keeps what its answers have said", JSON.stringify({ answers, mark }));
      return [setOf(mark, writes, isLastTry)];
    };
    const tooLarge = answers
      .flatMap(({ rejections }) => rejections)
      .reduce((set, { position, error }) => set | (exceedsQuota.test(error) ? (writes[position]?.set ?? 0) : 0), 0);
    return { claim, tooLarge };
  };

const usual = { isGuest: true, takesRules: true, retry: "always" } as const;

export const outboxPaths: Record<string, Path> = {
  outbox: { ...usual, run: outbox("json", oneEach), workloads: ["rows", "inserts", "returning"] },
  "outbox with one write": { ...usual, run: outbox("json", allInOne), workloads: ["rows", "definitions"] },
  "outbox of the library": { ...usual, run: outbox("single", allInOne), workloads: ["rows", "returning"] },
  "forwarded outbox": { ...usual, run: outbox("single", oneEach), needs: "followers" },
  "outbox beside long writes": { ...usual, run: outbox("json", oneEach), needs: "long writes" },
  "outbox at its last try": { isGuest: true, run: outbox("json", oneEach, true) },
};
