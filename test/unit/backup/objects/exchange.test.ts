import { expect, test } from "vitest";
import { isPermanent, StoreRefusal, TransientError } from "../../../../src/core/backup/objects/exchange.ts";
import { FileError, HttpClientError, SftpError } from "../../../../src/core/ports/mod.ts";

test.each([
  [new StoreRefusal("InvalidAccessKeyId", 403), true],
  [new StoreRefusal("NoSuchBucket", 404), true],
  [new StoreRefusal("KMS.NotFoundException", 400), true],
  [new Error("no credentials", { cause: new StoreRefusal("invalid_grant", 400) }), true],
  [new FileError("EROFS", "read-only file system"), true],
  [new SftpError("untrusted", "the host refuses the login"), true],
  [new SftpError("failed", "Permission denied"), true],
  [new StoreRefusal("another upload is in progress", 409), false],
  [new TransientError("SlowDown"), false],
  [new HttpClientError("connect-refused", "connection refused"), false],
  [new Error("no credentials", { cause: new HttpClientError("timeout", "timed out") }), false],
  [new FileError("EIO", "input/output error"), false],
  [new SftpError("disconnected", "the server closed the connection"), false],
])("whether the failure %s lasts until an operator acts: %s", (error, expected) => {
  expect(isPermanent(error)).toBe(expected);
});
