import { randomFillSync } from "node:crypto";
import bcrypt from "bcryptjs";
import { describe, expect, test } from "vitest";
import { parseCredentials } from "../../../src/core/auth/credentials-file.ts";
import {
  CredentialStore,
  type Decision,
  PasswordChecks,
  type Permission,
  startPasswordWorker,
} from "../../../src/core/auth/mod.ts";
import type { Workers } from "../../../src/core/ports/mod.ts";
import { Loopback } from "../peers/transport/loopback.ts";

const hashOf = (password: string): string => bcrypt.hashSync(password, 4);
const basic = (text: string): string => `Basic ${Buffer.from(text).toString("base64")}`;

const file = [
  { username: "ada", password: "pw1", perms: ["all"] },
  { username: "rep", password: "p:w:2", perms: ["query", "status"] },
  { username: "grüße", password: "ß", perms: ["query"] },
  { username: "open", password: "", perms: ["query"] },
  { username: "", password: "x", perms: ["all"] },
  { username: "bea", password: hashOf("secret"), perms: ["query"] },
  { username: "*", password: "star", perms: ["ready"] },
];

/** A store whose password checks continue on command. */
class Gate {
  readonly store: CredentialStore;
  readonly harness = new Loopback();
  readonly logged: string[] = [];
  checks = 0;
  threads = 0;
  breaks = false;

  constructor(users: readonly object[] = file, ownName: string | null = null) {
    const workers: Workers = {
      start: (_role, _data, events) => {
        this.threads++;
        let isOver = false;
        const started = startPasswordWorker((checked) => events.message(checked));
        return {
          post: (message) => {
            this.checks++;
            if (this.breaks) this.harness.later(1, () => events.exit("broken"));
            else started.then((check) => this.harness.later(1, () => !isOver && check(message as never)));
          },
          terminate: () => {
            isOver = true;
            this.threads--;
            events.exit(null);
          },
        };
      },
    };
    const entropy = { fill: (into: Uint8Array) => randomFillSync(into) };
    const checks = new PasswordChecks(workers, this.harness.timers, {
      log: (_part, line) => void this.logged.push(line),
    });
    this.store = new CredentialStore(this.users(users), null, ownName, entropy, checks, {
      areUsed: () => true,
      vacatedMs: () => null,
    });
  }

  users(entries: readonly object[]) {
    const users = parseCredentials(JSON.stringify(entries), true);
    if (!users.ok) throw new Error(users.error);
    return users.value.users;
  }

  ask(authorization: string | null, permission: Permission = "query", remoteAddress = "::1") {
    return this.store.authorize({ authorization, remoteAddress }, [permission]);
  }

  async answer(asked: Decision | Promise<Decision>): Promise<Decision> {
    await this.harness.run(50);
    return asked;
  }
}

describe("the credential store", () => {
  test.each<readonly [string | null, Permission, Decision]>([
    [basic("ada:pw1"), "remove", "allow"],
    [basic("ada:pw1").replace("Basic", "bAsIc"), "remove", "allow"],
    [basic("rep:p:w:2"), "query", "allow"],
    [basic("rep:p:w:2"), "execute", "deny"],
    [basic("rep:p:w:2"), "all", "deny"],
    [basic("ada:pw1"), "all", "allow"],
    [basic("grüße:ß"), "query", "allow"],
    [basic("open:"), "query", "deny"],
    [basic("open"), "query", "deny"],
    [basic(":x"), "query", "deny"],
    [basic("*:star"), "query", "deny"],
    [null, "query", "deny"],
    [null, "ready", "allow"],
    ["nonsense", "ready", "allow"],
    [basic("ada:wrong"), "ready", "allow"],
    ["", "query", "deny"],
    ["Basic", "query", "deny"],
    ["Basic ", "query", "deny"],
    [`Bearer ${basic("ada:pw1").slice(6)}`, "query", "allow"],
    ["Bearer ada:pw1", "query", "allow"],
    ["bearer grÃ¼Ã\u009fe:Ã\u009f", "query", "allow"],
    ["Bearer ada:pw2", "query", "deny"],
    ["Bearer None", "query", "deny"],
    [`Basic  ${basic("ada:pw1").slice(6)}`, "query", "deny"],
    [basic("ada:pw1").slice(0, -1), "query", "deny"],
    [`${basic("ada:pw1")}\u00e9`, "query", "deny"],
    [`Basic ${"A".repeat(1_000_000)}`, "query", "deny"],
  ])(
    "the Authorization header $0, checked for the permission $1, gets the decision $2",
    async (authorization, permission, decision) => {
      const gate = new Gate();
      expect(await gate.answer(gate.ask(authorization, permission))).toBe(decision);
    },
  );

  test("permissions of the user * combine with those of the authenticated user", async () => {
    const gate = new Gate([
      { username: "w", password: "w", perms: ["execute"] },
      { username: "*", perms: ["query"] },
    ]);
    const both = (authorization: string | null) =>
      gate.store.authorize({ authorization, remoteAddress: "" }, ["query", "execute"]);
    expect(both(basic("w:w"))).toBe("allow");
    expect(both(null)).toBe("deny");
  });

  test("the credential store returns the user name for valid credentials, and null otherwise", () => {
    const { store } = new Gate(file.slice(0, 4));
    const userOf = (authorization: string | null) => store.userOf({ authorization, remoteAddress: "" });
    expect(["Bearer ada:pw1", basic("grüße:ß"), "Bearer ada:x", null].map(userOf)).toEqual([
      "ada",
      "grüße",
      null,
      null,
    ]);
  });

  test("reloading the credentials file invalidates an old password immediately", () => {
    const gate = new Gate(file.slice(0, 1));
    expect(gate.ask(basic("ada:pw1"))).toBe("allow");
    gate.store.replace(gate.users([{ username: "ada", password: "new", perms: ["all"] }]), null);
    expect(gate.ask(basic("ada:pw1"))).toBe("deny");
    expect(gate.ask(basic("ada:new"))).toBe("allow");
  });

  test("a node authenticates to its peers as its configured user, whose password must not be hashed", () => {
    const gate = new Gate(file, "grüße");
    expect(gate.store.own).toBe(basic("grüße:ß"));
    gate.store.replace(gate.users([{ username: "grüße", password: "new" }]), null);
    expect(gate.store.own).toBe(basic("grüße:new"));
    expect(new Gate(file, "nobody").store.own).toBeNull();
    expect(new Gate(file).store.own).toBeNull();
    expect(new Gate(file, "bea").store.own).toBe("hashed");
  });
});

describe("bcrypt password checks", () => {
  test("bcrypt results are cached for right and wrong passwords, and concurrent requests share one check", async () => {
    const gate = new Gate();
    const first = [basic("bea:secret"), basic("bea:secret"), basic("bea:wrong")].map((header) => gate.ask(header));
    await gate.harness.run(50);
    expect(await Promise.all(first)).toEqual(["allow", "allow", "deny"]);
    expect(gate.checks).toBe(2);
    expect(gate.ask(basic("bea:secret"))).toBe("allow");
    expect(gate.ask(basic("bea:secret"), "execute")).toBe("deny");
    expect(gate.ask(basic("bea:wrong"))).toBe("deny");
    expect(gate.checks).toBe(2);
  });

  test("an unknown user name is denied only after a bcrypt check, so that timing doesn't reveal it", async () => {
    const gate = new Gate();
    expect(await gate.answer(gate.ask(basic("nobody:secret")))).toBe("deny");
    expect(gate.checks).toBe(1);
  });

  test("a flood of bcrypt checks from one address is throttled and doesn't delay another address", async () => {
    const gate = new Gate();
    const flood = Array.from({ length: 40 }, (_, n) => gate.ask(basic(`bea:${n}`), "query", "10.0.0.1"));
    const honest = gate.ask(basic("bea:secret"), "query", "10.0.0.2");
    await gate.harness.run(3);
    expect(await honest).toBe("allow");
    expect(gate.checks).toBeLessThan(5);
    await gate.harness.run(50);
    const ends = await Promise.all(flood);
    expect(new Set(ends)).toEqual(new Set(["deny", "busy"]));
    expect(ends.filter((end) => end === "busy")).toHaveLength(23);
  });

  test("the bcrypt worker starts on demand, is replaced after a crash, and stops when idle", async () => {
    const gate = new Gate();
    expect(gate.threads).toBe(0);
    gate.breaks = true;
    expect(await gate.answer(gate.ask(basic("bea:secret")))).toBe("broken");
    expect(gate.logged).toEqual(["the thread that checks passwords has failed: broken"]);
    gate.threads = 0;
    gate.breaks = false;
    expect(await gate.answer(gate.ask(basic("bea:secret")))).toBe("allow");
    expect(gate.threads).toBe(1);
    await gate.harness.run(61_000);
    expect(gate.threads).toBe(0);
  });
});

test("a user who is bound to a database stays restricted to it, even for permissions granted to everyone", () => {
  const { store } = new Gate([
    { username: "ada", password: "1", perms: ["execute"], db: "acme" },
    { username: "*", perms: ["query", "ready"] },
  ]);
  const decide = (text: string, permission: Permission) =>
    store.authorize({ authorization: basic(text), remoteAddress: "" }, [permission]);
  expect([decide("ada:1", "execute"), decide("ada:1", "query")]).toEqual([{ database: "acme" }, { database: "acme" }]);
  // With a wrong password, the request would run in the default database.
  expect([decide("ada:2", "query"), decide("ada:1", "backup")]).toEqual(["deny", "deny"]);
  expect([decide("ada:1", "ready"), decide("bob:1", "query")]).toEqual(["allow", "allow"]);
});
