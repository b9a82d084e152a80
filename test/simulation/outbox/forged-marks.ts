/** A guest with a valid token tries to move the marks of other devices, which would make them drop or repeat writes. */
import { present } from "../../../src/core/base/mod.ts";
import { outboxStatements } from "../../../src/core/edge/hub/outbox-batches.ts";
import { parseName } from "../../../src/core/edge/outbox/file-names.ts";
import { writeArguments } from "../../../src/core/peers/wire/call-payloads.ts";
import type { OutboxDelivery } from "../../../src/core/peers/wire/mod.ts";
import { joinBatch } from "../../../src/core/sql/request/mod.ts";
import type { Liar } from "../guests/liar.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";

const lies = [
  "SELECT 1",
  "UPDATE sqlite_requests SET seq = seq + 1000",
  "PRAGMA writable_schema=ON; DELETE FROM sqlite_requests",
  "DROP TABLE sqlite_requests",
];

/** The liar doesn't use the secret of a victim's file, but only the key of its mark, which is in every guest's copy. */
export async function forgeMarks(liar: Liar, victim: SimulatedNode): Promise<void> {
  const body = joinBatch(lies.map((sql) => Buffer.from(JSON.stringify([sql]))));
  for (const { source } of victim.disk.list(`${victim.dir}/outbox`).flatMap((text) => parseName(text) ?? [])) {
    const delivery: OutboxDelivery = {
      fileSecret: source.secret,
      after: 1000,
      isLastTry: true,
      format: "json",
      isCompressed: false,
      target: source.target.type === "named" ? source.target : { type: "default" },
    };
    const ofMember = present(outboxStatements(delivery, { database: null, secretHash: "" }), "it is for any database");
    const { file } = present(ofMember.requestOptions.options.once.outbox, "it is a batch of an outbox");
    await liar.call({ name: "outbox", args: writeArguments("outbox", ofMember), body }).answer();
    const args = writeArguments("outbox-send", { ...delivery, fileSecret: file });
    await liar.call({ name: "outbox-send", args, body }).answer();
  }
}
