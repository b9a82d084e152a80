/** The day of a node with a continuous backup and a webhook: steady writes, lost answers, and a bucket that refuses reads. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { Database } from "../../../../src/core/client/mod.ts";
import { Bucket, type Loss, type Mock, Webhook } from "./mocks.ts";
import { type Build, type Day, Site } from "./site.ts";

const writesPerRound = 5;
/** 1 MB that the backup can't compress. */
const largeNote = createHash("shake256", { outputLength: 750_000 }).digest("base64");

/** Grows with every upload that the node knows to have succeeded. */
const uploadedTxid = async (site: Site): Promise<number> =>
  JSON.parse(await site.read("/status")).replication?.last_txid ?? 0;

/** Waits until a commit has reached the bucket and the webhook, so that it shares no request with the next. */
async function deliver(site: Site, commit: () => Promise<unknown>): Promise<void> {
  const txid = await uploadedTxid(site);
  await commit();
  await site.until("the upload", async () => (await uploadedTxid(site)) > txid);
  await site.until("the webhook", async () => (await site.metric("webhook_lag_entries")) === 0);
}

async function writeSteadily(site: Site, db: Database): Promise<void> {
  for (let nth = 0; nth < writesPerRound; nth++)
    await deliver(site, () => db.execute("INSERT INTO notes(body) VALUES('steady')"));
}

/** One large write reaches all three mocks, so that their timeouts run at the same time. */
async function loseAnswers(site: Site, db: Database, mocks: Record<string, Mock>, loss: Loss): Promise<void> {
  for (const mock of Object.values(mocks)) mock.loseAnswer(loss);
  await deliver(site, () =>
    db.batch([["INSERT INTO notes(body) VALUES(?)", largeNote], "INSERT INTO archive SELECT body FROM notes"]),
  );
  for (const [name, { retryMs }] of Object.entries(mocks)) {
    if (retryMs === null) throw new Error(`expected a retry after the lost answer of the ${name}, found none`);
    site.day.costsMs[`time to retry a request to the ${name}`] = retryMs;
  }
}

/** Returns how many writes were left when the node began to fail instead of uploading. */
async function countMissedUploads(site: Site, db: Database): Promise<number> {
  for (let left = 2 * writesPerRound; left > 0; left--) {
    const txid = await uploadedTxid(site);
    const isUploaded = async (): Promise<boolean> => (await uploadedTxid(site)) > txid;
    await db.execute("INSERT INTO notes(body) VALUES('late')");
    const failures = await site.metric("shipping_failures_total");
    await site.until(
      "an upload or repeated failures",
      async () => (await site.metric("shipping_failures_total")) >= failures + 3 || isUploaded(),
    );
    if (!(await isUploaded())) return left;
  }
  return 0;
}

async function restoredNotes(site: Site, replica: string): Promise<readonly string[]> {
  const path = join(site.dir, "restored.sqlite");
  await site.command("restore", "-o", path, replica);
  const file = new DatabaseSync(path);
  const rows = file.prepare("SELECT * FROM notes").all();
  file.close();
  return rows.map((row) => JSON.stringify(row));
}

export function runDeliveries(build: Build, day: Day, loss: Loss): Promise<void> {
  const bucket = new Bucket();
  const webhook = new Webhook();
  const mocks = { bucket: bucket.mock, webhook: webhook.mock };
  return Site.use(build, day, mocks, async (site) => {
    const replica = `s3://backups/day?endpoint=${await bucket.mock.listen()}&region=us-east-1`;
    const config = join(site.dir, "webhook.json");
    // Saving the webhook's position would add a log entry every second.
    const timing = { max_batch_delay: "10ms", high_watermark_interval: "1h" };
    writeFileSync(
      config,
      JSON.stringify({ endpoint: await webhook.mock.listen(), table_filter: "^notes$", ...timing }),
    );
    await site.start();
    const db = await site.connect();
    await db.exec("CREATE TABLE notes(id INTEGER PRIMARY KEY, body TEXT); CREATE TABLE archive(body TEXT)");
    await site.server.end("SIGTERM");
    await site.start(["-replicate", replica, "-replicate-interval=100ms", "-cdc-config", config]);
    await site.until("the first upload", async () => (await uploadedTxid(site)) > 0);
    await site.until("the webhook to start", async () =>
      /^quolite_webhook_lag_entries 0/m.test(await site.read("/metrics")),
    );
    await site.measure("steady writes", () => writeSteadily(site, db), 4);
    await loseAnswers(site, db, { node: site.proxy, ...mocks }, loss);
    await site.recordDump("after lost answers", null);
    day.data["events of the webhook"] = [...webhook.events];
    day.data["notes restored from the bucket"] = await restoredNotes(site, replica);
    bucket.refusesReads = true;
    day.counts["writes not uploaded while the bucket refuses reads"] = await countMissedUploads(site, db);
    site.recordMemory("with a backup and a webhook");
  });
}
