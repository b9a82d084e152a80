/** OpenSSH's server on a loopback address, and a proxy that cuts connections to it. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import type { EventEmitter } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { freePort } from "../../support/free-port.ts";

/** An address and a login, as URLs need them. */
export interface SshAccount {
  readonly user: string;
  /** `127.0.0.1:PORT` */
  readonly address: string;
  /** The same server through a proxy that cuts every other connection early. */
  readonly cutAddress: string;
  /** Another server with the same host key, and no files. Its only user is `backup` with the password `p@ss/word`. */
  readonly passwordAddress: string;
  readonly keyPath: string;
  /** `SHA256:…` */
  readonly hostKey: string;
  /** The `.pub` file of a second host key, of type ECDSA, which only OpenSSH's server has. */
  readonly otherHostKeyPath: string;
  /** The user's second key, in PKCS#8. */
  readonly pkcs8KeyPath: string;
}

const program = "/usr/sbin/sshd";
/** Bytes after which connections are cut, alternately. A part of an upload fits into the second. */
const cutBytes = [1_000_000, 12_000_000];

/** A server for one file of tests, with the rights of this user. */
export class SshServers {
  #server: ChildProcess | null = null;
  readonly #others: Server[] = [];
  readonly #dir = mkdtempSync(join(tmpdir(), "quolite-ssh-"));

  /** Resolves to null, and logs the reason, if there is no server to start. */
  async open(): Promise<SshAccount | null> {
    if (!existsSync(program)) {
      console.warn("no tests with SSH servers: install openssh-server");
      return null;
    }
    const file = (name: string): string => join(this.#dir, name);
    for (const name of ["host", "user"])
      execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", file(name)]);
    for (const name of ["other-host", "pkcs8"])
      execFileSync("ssh-keygen", ["-q", "-t", "ecdsa", "-m", "PKCS8", "-N", "", "-f", file(name)]);
    const port = await freePort();
    const settings = {
      ListenAddress: "127.0.0.1",
      Port: port,
      HostKey: file("host"),
      AuthorizedKeysFile: `${file("user.pub")} ${file("pkcs8.pub")}`,
      StrictModes: "no",
      UsePAM: "no",
      PidFile: "none",
      Subsystem: `sftp internal-sftp -d ${this.#dir}`,
    };
    const lines = Object.entries(settings).map(([name, value]) => `${name} ${value}\n`);
    writeFileSync(file("config"), `${lines.join("")}HostKey ${file("other-host")}\n`);
    const { uid, username: user } = userInfo();
    // The server of the root user needs this directory, which the system's sshd service normally creates.
    if (uid === 0) mkdirSync("/run/sshd", { recursive: true });
    this.#server = spawn(program, ["-D", "-e", "-f", file("config")], { stdio: ["ignore", "ignore", "pipe"] });
    await listening(this.#server);
    this.#others.push(cuttingProxy(port), passwordServer(readFileSync(file("host"), "utf8")));
    const [cutAddress = "", passwordAddress = ""] = await Promise.all(this.#others.map(opened));
    const [, hostKey = ""] = execFileSync("ssh-keygen", ["-lf", file("host.pub")], { encoding: "utf8" }).split(" ");
    return {
      user,
      address: `127.0.0.1:${port}`,
      cutAddress,
      passwordAddress,
      keyPath: file("user"),
      hostKey,
      otherHostKeyPath: file("other-host.pub"),
      pkcs8KeyPath: file("pkcs8"),
    };
  }

  close(): void {
    this.#server?.kill();
    for (const server of this.#others) server.close();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** Waits for the server's line that it listens. */
function listening(server: ChildProcess): Promise<void> {
  let text = "";
  return new Promise((resolve, reject) => {
    server.once("exit", () => reject(new Error(`sshd has ended:\n${text}`)));
    server.stderr?.on("data", (bytes: Buffer) => {
      text += bytes.toString();
      if (text.includes("Server listening on")) resolve();
    });
  });
}

/** Returns the address. */
const opened = (server: Server): Promise<string> =>
  new Promise((resolve) => {
    server.listen(0, "127.0.0.1", () => resolve(`127.0.0.1:${(server.address() as AddressInfo).port}`));
  });

function cuttingProxy(port: number): Server {
  let connections = 0;
  return createServer((client) => {
    let leftBytes = cutBytes[connections++ % cutBytes.length] ?? 0;
    const server = connect(port, "127.0.0.1");
    const pass = (from: Socket, to: Socket): void => {
      from.on("data", (bytes: Buffer) => {
        leftBytes -= bytes.length;
        if (leftBytes > 0) to.write(bytes);
        else for (const socket of [client, server]) socket.destroy();
      });
      from.on("error", () => undefined);
      from.on("close", () => to.destroy());
    };
    pass(client, server);
    pass(server, client);
  });
}

interface LoginAttempt {
  readonly method: string;
  readonly username: string;
  readonly password?: string;
  accept(): void;
  reject(methods: readonly string[]): void;
}

/** OpenSSH would need a system user with a password. */
function passwordServer(hostKey: string): Server {
  const { Server: SshServer } = createRequire(import.meta.url)("ssh2");
  const server = new SshServer({ hostKeys: [hostKey] });
  server.on("connection", (client: EventEmitter) => {
    client.on("error", () => undefined);
    client.on("authentication", (attempt: LoginAttempt) => {
      const { method, username, password } = attempt;
      if (method === "password" && username === "backup" && password === "p@ss/word") attempt.accept();
      else attempt.reject(["password"]);
    });
    client.on("session", (accept: () => EventEmitter) => {
      accept().on("sftp", (begin: () => EventEmitter & { status(id: number, code: number): void }) => {
        const files = begin();
        files.on("STAT", (id: number) => files.status(id, 2));
      });
    });
  });
  return server;
}
