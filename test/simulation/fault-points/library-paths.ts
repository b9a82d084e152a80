/** The ways to write through the embedded library. */
import type { Database, TransactionMode } from "../../../src/core/client/mod.ts";
import {
  allOrNone,
  committedBy,
  oneByOne,
  succeeded,
  unanswered,
  untilError,
  type Verdict,
  verdictOf,
} from "./claims.ts";
import type { Client, Path } from "./path.ts";

/** A call that its application has aborted may still have run. */
function verdictOfCall({ signal }: Client, call: Promise<unknown>): Promise<Verdict> {
  const ofError = (error: Error & { code?: string }) =>
    error === signal.reason ? unanswered : verdictOf(`${error.code}: ${error.message}`);
  return call.then(() => succeeded, ofError);
}

const calls: Path["run"] = (client) =>
  client.embedded(async (db) => {
    const verdicts = [];
    for (const sql of client.statements)
      verdicts.push(await verdictOfCall(client, db.execute(sql, { signal: client.signal })));
    return { claim: oneByOne(verdicts) };
  });

const oneCall =
  (call: (db: Database, client: Client) => Promise<unknown>, claimOf: typeof allOrNone): Path["run"] =>
  (client) =>
    client.embedded(async (db, joinNeighbors) => {
      await joinNeighbors();
      return { claim: claimOf(await verdictOfCall(client, call(db, client)), client.statements.length) };
    });

const optionsOf = ({ signal, idempotencyKey }: Client) => ({ signal, ...(idempotencyKey && { key: idempotencyKey }) });

/** The application catches the errors of its statements, and returns normally. */
const transaction =
  (mode: TransactionMode): Path["run"] =>
  (client) =>
    client.embedded(async (db, joinNeighbors) => {
      let verdicts: Verdict[] = [];
      const committing = db.transaction(async (tx) => {
        verdicts = [];
        for (const sql of client.statements)
          verdicts.push(await verdictOfCall(client, tx.execute(sql, { signal: client.signal })));
        await joinNeighbors();
      }, mode);
      return { claim: committedBy(await verdictOfCall(client, committing), verdicts) };
    });

export const libraryPaths: Record<string, Path> = {
  "library calls": { run: calls, workloads: ["rows", "short"], needs: "write lease" },
  "library batch": {
    retry: "key",
    run: oneCall((db, client) => db.batch(client.statements, optionsOf(client)), allOrNone),
  },
  "library script": {
    retry: "key",
    run: oneCall((db, client) => db.exec(client.statements.join(";"), optionsOf(client)), untilError),
  },
  migration: {
    retry: "always",
    run: oneCall((db, { statements, signal }) => db.migrate(statements, { baseline: 0, signal }), untilError),
    workloads: ["rows", "definitions"],
  },
  "library transaction, immediate": { run: transaction("immediate"), workloads: ["rows", "short"] },
  "library transaction, parallel": { run: transaction("parallel"), workloads: ["rows", "inserts", "short"] },
};
