import { expect, test } from "vitest";
import { readNamedFile, shownCommand } from "../../../src/core/config/mod.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

test.each([
  ["sftp://u:secret@h/d", "sftp://…@h/d"],
  ["-replicate=sftp://u:s@cret@h:22/d?keyPath=/k", "-replicate=sftp://…@h:22/d?…"],
  ["sftp://u:se/cr?et@h/d", "sftp://…"],
  ["s3://bucket/db?secretAccessKey=secret", "s3://bucket/db?…"],
  ["https://secret@hooks.example/", "https://…@hooks.example/"],
  ["-cdc-config=HTTPS://hooks.example:8443/services/secret", "-cdc-config=HTTPS://hooks.example:8443/…"],
  ["https://hooks.example?code=secret", "https://hooks.example?…"],
  ["htps://hooks.example/secret", "htps://hooks.example/…"],
  ["hooks.example/in?code=secret", "hooks.example/in?…"],
  ["https://hooks.example/a@secret/b", "https://…"],
  [' {\n"token": "secret"}', " {…}"],
  ['-disco-config={"address":"http://consul","token":"secret"}', "-disco-config={…}"],
  ['[{"username":"ada","password":"secret"}]', "{…}"],
  [`qlt_${"0".repeat(64)}`, "REDACTED"],
])("the displayed command line hides where a secret may be: %s appears as %s", (word, shown) => {
  expect(shownCommand({ executable: "quolite", commandLine: ["-x", word] })).toEqual(["quolite", "-x", shown]);
});

test.each(["localhost:4001", "[::1]:4001", "file:///var/backups/db", "s3://bucket/db", "wss://hub.example", "data"])(
  "the displayed command line keeps %s",
  (word) => expect(shownCommand({ executable: "quolite", commandLine: [word] })).toEqual(["quolite", word]),
);

test("the error for settings that were given in place of their file doesn't repeat them", () => {
  expect(readNamedFile(new FaultyFiles(), '{"secret_access_key": "secret"}')).toEqual({
    ok: false,
    error: "open {…}: no such file or directory",
  });
});
