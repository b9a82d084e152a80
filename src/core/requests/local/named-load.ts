import type { ConnectionInfo } from "../../ports/mod.ts";
import { fileTooLarge, listedDatabase, listQuery, noSuchDatabase } from "../../sql/request/mod.ts";
import { plainOptions } from "../../sql/results/mod.ts";
import { encodeNamedCommit } from "../../storage/work/mod.ts";
import type { LocalOperations } from "./local-operations.ts";
import type { Reply } from "./refusal-reply.ts";
import { ownCaller, ownTerms } from "./request-way.ts";
import type { UploadEnd } from "./upload-task.ts";
import type { WriteLock } from "./write-lock.ts";

const wholeBackup = "the file holds named databases, so it can only replace all databases: load it without db";

/** Replaces a named database by a file, if this node leads. The file is checked like any other, and then becomes one write. */
export async function loadNamed(
  local: Pick<LocalOperations, "statements" | "check">,
  writeLock: WriteLock,
  database: string,
  file: ReadableStream<Uint8Array>,
  caller: ConnectionInfo,
): Promise<UploadEnd> {
  // The engine decides. But a misspelt name or a huge file must not fill the disk before.
  const body = new TextEncoder().encode(listQuery({ name: database }));
  const found = await local.statements({ endpoint: "query", format: "text", body, terms: ownTerms("weak") }, ownCaller);
  if (found.type !== "json") return endOf(found, null);
  const row = JSON.parse(new TextDecoder().decode(found.body)).results[0]?.values?.[0];
  if (row === undefined) return noSuchDatabase(database);
  const { bytesMax = Number.POSITIVE_INFINITY } = listedDatabase(row).limits;
  let receivedBytes = 0;
  const reader = file.getReader();
  const bounded = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { done, value } = await reader.read();
        receivedBytes += value?.length ?? 0;
        if (done) controller.close();
        else if (receivedBytes <= bytesMax) controller.enqueue(value);
        else {
          controller.error(new Error("the file is too large"));
          await reader.cancel();
        }
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
  const held = await local.check(bounded, caller);
  if (receivedBytes > bytesMax) return fileTooLarge(database, bytesMax);
  if (held.type !== "held") return held;
  if (held.hasDatabases) {
    held.drop();
    return { type: "unsound", reason: wholeBackup };
  }
  const turn = await writeLock.turn([database]);
  const { file: name, pageSize, pageCount } = held.image;
  const commit = encodeNamedCommit({ type: "load", name: database, file: name, pageSize, pageCount });
  const terms = ownTerms("weak", { ...plainOptions, database });
  const reply = await local.statements({ endpoint: "request", format: "commit", body: commit, terms }, ownCaller);
  turn.leave();
  held.drop();
  return endOf(reply, held.warning);
}

function endOf(reply: Reply, warning: string | null): UploadEnd {
  switch (reply.type) {
    case "json":
      if (reply.servedBy !== null) return { type: "installed", warning };
      return { type: "failed", reason: JSON.parse(new TextDecoder().decode(reply.body)).message };
    case "text":
      return reply;
    case "error":
      return { type: "failed", reason: reply.message };
    default:
      return { type: "refused", reason: "no-leader" };
  }
}
