import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { StoreServices } from "../runtimes/store-servers.ts";

test("-auto-backup uploads to Google Cloud Storage", { timeout: 900_000 }, async ({ skip }) => {
  const services = new StoreServices();
  onTestFinished(() => services.close());
  const { gcs, bucket } = await services.open();
  if (gcs === null) return skip("no server for Google Cloud Storage");
  const [key, plan] = [join(workspace(), "key.json"), join(workspace(), "backup.json")];
  const sub = { endpoint: gcs.url, bucket, name: "db", credentials_path: key };
  writeFileSync(key, gcs.keyFile);
  writeFileSync(plan, JSON.stringify({ type: "gcs", interval: "200ms", sub }));
  const { url } = await startNode("bun", undefined, ["-auto-backup", plan]);
  await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
  await expect
    .poll(async () => (await fetch(`${url}/debug/vars`)).json())
    .toMatchObject({ uploader: { num_uploads_ok: 1 } });
});
