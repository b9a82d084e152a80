import { expect, test } from "vitest";
import { kindOf } from "../../../../src/core/client/http/retry-rules.ts";
import { encodeExecution } from "../../../../src/core/client/mod.ts";

test("the client treats a write as safe to resend only if its Hrana baton continues a server-side session", () => {
  const kind = (baton: string | null) => kindOf({ baton, requests: [encodeExecution("DELETE FROM t", [], false)] });
  expect([null, "0.7.1.1", "1.a.1.5", "2.a.0.5"].map(kind)).toEqual(["write", "write", "continuation", "continuation"]);
});
