import { describe, expect, test } from "vitest";
import { parseCredentials, type User } from "../../../src/core/auth/credentials-file.ts";

const hash = `$2b$10$${"a".repeat(53)}`;

function usersOf(text: string): readonly User[] {
  const users = parseCredentials(text, true);
  if (!users.ok) throw new Error(users.error);
  return users.value.users;
}

const plain = (name: string, password: string, ...permissions: readonly string[]): User => ({
  name,
  secret: { type: "password", text: password },
  permissions: new Set(permissions),
});

describe("a credentials file", () => {
  test("keys in the credentials file are case-insensitive, and unknown keys are ignored", () => {
    const text = `[{"username": "ada", "password": "p:w", "perms": ["all"]}, {"UserName": "*", "PERMS": ["ready"], "x": [1]}]`;
    expect(usersOf(text)).toEqual([plain("ada", "p:w", "all"), plain("*", "", "ready")]);
  });

  test("a user's omitted fields are empty, not inherited from the previous user in the credentials file", () => {
    const text = `[{"username":"ada","password":"a","perms":["all"]},{"username":"bob"},{"username":"*","perms":null}]`;
    expect(usersOf(text)).toEqual([plain("ada", "a", "all"), plain("bob", ""), plain("*", "")]);
  });

  test.each([
    [{ tables: { readings: ["read"] } }, "only a token from POST /tokens"],
    [{ tabels: [] }, "only a token from POST /tokens"],
    [{ allowedTables: [] }, "only a token from POST /tokens"],
    [{ database: "acme" }, 'with "db"'],
    [{ db_name: "acme" }, 'with "db"'],
    [{ Namespace: "acme" }, 'with "db"'],
    [{ "db ": "acme" }, 'did you mean "db"'],
    [{ db: null }, '"db" is null'],
    [{ db: "" }, "1 to 64 characters"],
    [{ DB: "Acme Ltd" }, "1 to 64 characters"],
    [{ db: ["acme"] }, "expected a string, found an array"],
    [{ username: "*", db: "acme" }, "stands for all users"],
    [{ read_only: true }, 'in "perms"'],
    [{ permissions: ["query"] }, 'in "perms"'],
    [{ expires: "2020-01-01" }, "can expire"],
    [{ password: undefined, pasword: "a" }, 'did you mean "password"'],
    [{ password: undefined }, '"ada" has no password'],
    [{ password: "" }, '"ada" has no password'],
    [{ password: null }, '"ada" has no password'],
  ])("a user with %j is refused, and the others are kept", (fields, reason) => {
    const ada = { username: "ada", password: "a", perms: ["query"], ...fields };
    expect(parseCredentials(JSON.stringify([{ username: "bob", password: "b" }, ada]))).toMatchObject({
      value: { users: [plain("bob", "b")], refusals: [expect.stringContaining(reason)] },
    });
  });

  test.each(["comment", "_comment", "//", "db_note", "description", "email", "id", "name", "title", "team", "created"])(
    "a user may have a note under the key %s",
    (key) =>
      expect(usersOf(JSON.stringify([{ username: "ada", password: "a", [key]: "x" }]))).toEqual([plain("ada", "a")]),
  );

  test("no entry of a name that is listed more than once counts", () => {
    const entries = ["ada", "bob", "ada", "ada"].map((username) => ({ username, password: "a" }));
    const refusals = [3, 4].map((nth) => expect.stringContaining(`user ${nth}: the name "ada" is listed twice`));
    expect(parseCredentials(JSON.stringify(entries))).toMatchObject({
      value: { users: [plain("bob", "a")], refusals },
    });
  });

  test.each(["[]", "{}"])("the credentials file %s has no users", (text) => expect(usersOf(text)).toEqual([]));

  test.each([
    ["", "JSON syntax error in line 1, column 1"],
    ["nonsense", "JSON syntax error in line 1, column 1"],
    ["[{}", "JSON syntax error in line 1, column 4"],
    [`[\n{"username":"a"},\n]`, "JSON syntax error in line 3, column 1"],
    ['[{"username":"a"}], "db":"acme"}]', "JSON syntax error in line 1, column 19"],
    ["null", "expected a JSON array of users, found null"],
    [`{"username":"a"}`, "expected a JSON array of users, found an object"],
    ["[{},1]", "user 2: expected an object, found a number"],
    [`[{"username":1}]`, `user 1: "username": expected a string, found a number`],
    [`[{"password":{}}]`, `user 1: "password": expected a string, found an object`],
    [`[{"perms":"all"}]`, `user 1: "perms": expected an array of strings, found a string`],
    [`[{"perms":["all",1]}]`, `user 1: "perms.1": expected a string, found a number`],
    [`[{"password":"${hash.slice(1)}"},{"password":"${hash.slice(0, 59)}"}]`, "user 2: a damaged bcrypt hash"],
    [`[{"password":"${hash.replace("10", "16")}"}]`, "user 1: expected a bcrypt cost of at most 15, found 16"],
  ])("the malformed credentials file %j is rejected with a specific error", (text, error) =>
    expect(parseCredentials(text)).toEqual({ ok: false, error }),
  );

  test("unknown keys and permissions in the credentials file produce warnings", () => {
    const text = `[{"username":"ada","password":"a","team":"b","perms":["exec","join-read-replica"]},{"Perms":["ALL"]}]`;
    const file = parseCredentials(text);
    expect(file.ok && file.value.warnings).toEqual([
      `user 1: unknown key "team" has no effect`,
      `user 1: unknown permission "exec" has no effect`,
      `user 2: unknown permission "ALL" has no effect`,
    ]);
  });

  test("the credentials file recognizes bcrypt hashes of the versions 2a, 2b and 2y", () => {
    for (const kind of ["2a", "2b", "2y"]) {
      const text = hash.replace("2b", kind);
      expect(usersOf(JSON.stringify([{ password: text }]))[0]?.secret).toEqual({ type: "bcrypt", text });
    }
  });
});
