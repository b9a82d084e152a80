import { expect, test } from "vitest";
import { encodeText, signAws } from "../../../../src/core/backup/objects/aws-signature.ts";

// The expected signatures are those of botocore, the library of AWS's command line.
test.each([
  [
    "GET",
    "/b/",
    { "list-type": "2", delimiter: "/", "encoding-type": "url", prefix: "a/b c&é" },
    "2c4d706af88a7a99ebaa53c52f8cf458e93ce597f47b28e809b0c998cbef5675",
  ],
  [
    "PUT",
    `/b/${encodeText("x y+c&d=ü('!*).txt")}`,
    {},
    "3c2e98b00d5f5d9201b33d236080586fc10dfadc63165759c2c93c9f091c1ab9",
  ],
  ["POST", "/b/k", { uploads: "" }, "fc11f8a4428d356476ff047f80a38cb9f003859d5c60495243a31320ef0bfe3a"],
])("the AWS Signature V4 of %s %s matches botocore's", async (method, path, query, signature) => {
  const request = { method, host: "h:9000", path, query, headers: { "x-amz-meta-a": "b  c" }, body: null };
  const keys = { accessKeyId: "AK", secretAccessKey: "SK", sessionToken: "T" };
  const { authorization } = await signAws(request, keys, "us-east-1", Date.UTC(2026, 0, 5, 10, 30));
  const names = "host;x-amz-content-sha256;x-amz-date;x-amz-meta-a;x-amz-security-token";
  const scope = "20260105/us-east-1/s3/aws4_request";
  expect(authorization).toBe(`AWS4-HMAC-SHA256 Credential=AK/${scope}, SignedHeaders=${names}, Signature=${signature}`);
});

test("a session token with a line break is refused without being quoted", async () => {
  const request = { method: "GET", host: "h", path: "/", query: {}, headers: {}, body: null };
  const keys = { accessKeyId: "AK", secretAccessKey: "SK", sessionToken: "ti\nger" };
  await expect(signAws(request, keys, "us-east-1", 0)).rejects.toThrow(
    /^the AWS session token must be one line[^\n]*$/,
  );
});
