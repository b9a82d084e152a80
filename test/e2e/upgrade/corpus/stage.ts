/** The nodes, files and credentials with which a part of the corpus runs. */
import { generateKeyPairSync, sign } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../../support/free-port.ts";
import { ServerProcess } from "../../../support/server-process.ts";
import type { Subject } from "./answers.ts";

const keys = generateKeyPairSync("ed25519");

/** Returns a JSON Web Token that the nodes with `Stage.authFlags` accept. */
export function tokenWith(claims: object): string {
  const signed = [{ alg: "EdDSA" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return `${signed.join(".")}.${sign(null, Buffer.from(signed.join(".")), keys.privateKey).toString("base64url")}`;
}

/** Each permission has a user of its name, who has no other. */
export const permissions = "query execute backup load status ready ui snapshot remove leader-ops all".split(" ");

/** The password of every user is `secret`. */
const users = [
  ...permissions.map((name) => ({ username: name, password: "secret", perms: [name] })),
  {
    username: "hashed",
    password: "$2b$04$TpFXKki.MFBEOmdP/loPK.btaWzlmp7OryNTLEDcLUg9vHnzf.gYi",
    perms: ["query", "execute"],
  },
  { username: "bound", password: "secret", perms: ["all"], db: "acme" },
  { username: "*", perms: ["ready"] },
];

export interface StagedNode {
  /** Port of the HTTP API on 127.0.0.1. */
  readonly port: number;
  readonly raftAddress: string;
  readonly server: ServerProcess;
}

/** A temporary directory, and the nodes that run in it. */
export class Stage {
  readonly subject: Subject;
  readonly dir = mkdtempSync(join(tmpdir(), "quolite-corpus-"));
  readonly #servers: ServerProcess[] = [];

  private constructor(subject: Subject) {
    this.subject = subject;
  }

  /** Runs `work`, and then kills the nodes and removes the directory. */
  static async run<T>(subject: Subject, work: (stage: Stage) => Promise<T>): Promise<T> {
    const stage = new Stage(subject);
    try {
      return await work(stage);
    } finally {
      await Promise.all(stage.#servers.map((server) => server.end("SIGKILL")));
      rmSync(stage.dir, { recursive: true, force: true });
    }
  }

  /** Writes a file, and returns its path. */
  file(name: string, content: string | Uint8Array): string {
    writeFileSync(join(this.dir, name), content);
    return join(this.dir, name);
  }

  authFlags(): readonly string[] {
    const key = this.file("tokens.pem", keys.publicKey.export({ type: "spki", format: "pem" }));
    return ["-auth", this.file("users.json", JSON.stringify(users)), "-auth-jwt-key", key];
  }

  /** Starts a node whose data directory has the name `id`, and waits until it is ready. */
  async node(id: string, flags: readonly string[] = []): Promise<StagedNode> {
    const ports = { http: await freePort(), raft: await freePort() };
    const raftAddress = `localhost:${ports.raft}`;
    const dir = join(this.dir, id);
    const own = ["-node-id", id, "-http-addr", `localhost:${ports.http}`, "-raft-addr", raftAddress];
    const command = () => [...this.subject.program, ...own, ...flags, dir];
    const server = await ServerProcess.launch({ runtime: "node", dir, ports, command, workingDir: this.dir });
    this.#servers.push(server);
    await server.ready("/readyz", 120_000);
    return { port: ports.http, raftAddress, server };
  }
}
