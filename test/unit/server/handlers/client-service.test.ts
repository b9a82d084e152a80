import { expect, test } from "vitest";
import { ClientService } from "../../../../src/core/server/handlers/client-service.ts";
import type { StatusSources } from "../../../../src/core/server/handlers/status-report.ts";
import type { StatementCall } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";

const requestOptions = {
  options: plainOptions,
  level: "linearizable",
  freshnessMs: 0,
  freshnessStrict: false,
  linearizableTimeoutMs: 1000,
  timeoutMs: 1000,
  redirect: false,
} as const;

function callOf(baton: string): StatementCall {
  const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql: "COMMIT" } }] });
  return { kind: kinds.request.pipeline, body: new TextEncoder().encode(body), requestOptions };
}

test('a node that is still starting rejects a malformed Hrana baton with 400, but reports "not open" for a valid one', async () => {
  const service = new ClientService(
    {} as StatusSources,
    () => null,
    () => null,
  );
  const caller = { isClosed: () => false, remoteAddress: "", authorization: null };
  expect(await service.submit(callOf("nonsense"), caller)).toMatchObject({ status: 400, message: "unknown baton" });
  // The transaction may be committed: the client repeats its COMMIT because it got no response.
  expect(await service.submit(callOf(`1.${"0a".repeat(16)}.3.12`), caller)).toEqual({ type: "not-open" });
});
