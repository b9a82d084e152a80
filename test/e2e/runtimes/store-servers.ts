/** Servers for object stores on loopback addresses: moto for S3, fake-gcs-server for Google Cloud Storage, and OpenSSH. */
import { type ChildProcess, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { messageOf } from "../../../src/core/base/mod.ts";
import type { AwsKeys } from "../../../src/core/ports/mod.ts";
import { freePort } from "../../support/free-port.ts";
import { cachedDir, run } from "../../support/package-cache.ts";
import { isFullTier } from "../../support/tier.ts";
import { type SshAccount, SshServers } from "./ssh-servers.ts";

/** Addresses and keys. Both stores have the bucket. Null: the server can't be had here. */
export interface StoreServers {
  readonly bucket: string;
  readonly s3: { readonly url: string; readonly keys: AwsKeys } | null;
  /** `keyFile`: that of a service account. */
  readonly gcs: { readonly url: string; readonly keyFile: string } | null;
  readonly ssh: SshAccount | null;
}

const bucket = "backups";
const startMsMax = 200_000;
const installMsMax = 600_000;

/** Servers for one file of tests. */
export class StoreServices {
  readonly #children: ChildProcess[] = [];
  readonly #ssh = new SshServers();
  #tokens: Server | null = null;

  async open(): Promise<StoreServers> {
    const [s3, gcs, ssh] = await Promise.all([this.openS3(), this.openGcs(), this.#ssh.open()]);
    return { bucket, s3, gcs, ssh };
  }

  /** Installs moto before, if it is missing. */
  async openS3(): Promise<StoreServers["s3"]> {
    const packages = await orMissing("moto", installedMoto());
    if (packages === null) return null;
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    const env = { ...process.env, PYTHONPATH: packages };
    this.#start("python3", ["-m", "moto.server", "-H", "127.0.0.1", "-p", `${port}`], env);
    await answers(`${url}/moto-api/`);
    return { url, keys: await createS3Keys(url) };
  }

  async openGcs(): Promise<StoreServers["gcs"]> {
    const dir = await orMissing("fake-gcs-server", installedFakeGcs());
    if (dir === null) return null;
    const [port, tokenPort] = [await freePort(), await freePort()];
    const url = `http://127.0.0.1:${port}`;
    const flags = ["-scheme", "http", "-host", "127.0.0.1", "-port", `${port}`, "-backend", "memory"];
    this.#start(join(dir, "fake-gcs-server"), [...flags, "-external-url", url]);
    this.#tokens = await tokenServer(tokenPort);
    await answers(`${url}/storage/v1/b`);
    await post(`${url}/storage/v1/b?project=test`, JSON.stringify({ name: bucket }), "application/json");
    return { url, keyFile: keyFile(`http://127.0.0.1:${tokenPort}/token`) };
  }

  close(): void {
    for (const child of this.#children) child.kill("SIGKILL");
    this.#tokens?.close();
    this.#ssh.close();
  }

  #start(program: string, args: readonly string[], env = process.env): void {
    this.#children.push(spawn(program, args, { env, stdio: "ignore" }));
  }
}

/** Returns null, and logs the reason, if a server could not be installed. */
const orMissing = (name: string, installed: Promise<string>): Promise<string | null> =>
  installed.catch((error: unknown) => {
    console.warn(`no tests with ${name}, which can't be had here: ${messageOf(error)}`);
    return null;
  });

const installedMoto = (): Promise<string> =>
  cachedDir("moto-5.2.1", async (dir) => {
    const packages = ["moto[s3]==5.2.1", "flask==3.1.3", "flask-cors==6.0.2", "werkzeug==3.1.9"];
    // The server imports few of the modules. To compile all takes longer than the rest of the install.
    const options = ["--no-compile", "--retries", "1", "--target", dir];
    const command = ["python3", "-m", "pip", "install", ...options, ...packages];
    await run(command, {}, dir, installMsMax);
  });

/** The build takes a minute, so only the full tier makes one. Later runs find it in the cache. */
const installedFakeGcs = (): Promise<string> =>
  cachedDir("fake-gcs-server-1.52.3", async (dir) => {
    if (!isFullTier) throw new Error("only the full tier builds it");
    // Without optimizations, and without the parts of gRPC that only Google's network needs.
    const options = ["-gcflags=all=-N -l", "-ldflags=-s -w", "-tags=disable_grpc_modules"];
    const command = ["go", "install", ...options, "github.com/fsouza/fake-gcs-server@v1.52.3"];
    await run(command, { GOBIN: dir, CGO_ENABLED: "0" }, dir, installMsMax);
  });

async function answers(url: string): Promise<void> {
  const endMs = performance.now() + startMsMax;
  for (;;) {
    const response = await fetch(url).catch(() => null);
    if (response !== null) return;
    if (performance.now() > endMs) throw new Error(`${url} does not answer`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function post(url: string, body: string, type: string, headers: Readonly<Record<string, string>> = {}) {
  const response = await fetch(url, { method: "POST", body, headers: { "content-type": type, ...headers } });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${text}`);
  return text;
}

/** Creates a user with all permissions, and the bucket. */
async function createS3Keys(url: string): Promise<AwsKeys> {
  const credential = "Credential=setup/20260101/us-east-1/iam/aws4_request";
  const headers = { authorization: `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=host, Signature=0` };
  const act = (parameters: Readonly<Record<string, string>>): Promise<string> => {
    const body = new URLSearchParams({ Version: "2010-05-08", UserName: "quolite", ...parameters });
    return post(url, body.toString(), "application/x-www-form-urlencoded", headers);
  };
  await act({ Action: "CreateUser" });
  const policy = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: "*", Resource: "*" }] };
  await act({ Action: "PutUserPolicy", PolicyName: "all", PolicyDocument: JSON.stringify(policy) });
  const created = await act({ Action: "CreateAccessKey" });
  const text = (name: string): string => new RegExp(`<${name}>(.*?)</${name}>`).exec(created)?.[1] ?? "";
  await fetch(`${url}/${bucket}`, { method: "PUT" });
  return { accessKeyId: text("AccessKeyId"), secretAccessKey: text("SecretAccessKey"), sessionToken: null };
}

/**
 * Lets moto check signatures, or not. It computes wrong ones for requests with a query and for keys with special
 * characters.
 */
export async function checkSignatures(url: string, isChecked: boolean): Promise<void> {
  await post(`${url}/moto-api/reset-auth`, isChecked ? "0" : "inf", "text/plain");
}

/** Stands in for Google's token service. fake-gcs-server accepts every token. */
async function tokenServer(port: number): Promise<Server> {
  const server = createServer((_, response) => {
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ access_token: "token", expires_in: 3599, token_type: "Bearer" }));
  });
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return server;
}

function keyFile(tokenUrl: string): string {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  return JSON.stringify({
    type: "service_account",
    client_email: "backups@test.invalid",
    private_key: privateKey.export({ type: "pkcs8", format: "pem" }),
    token_uri: tokenUrl,
  });
}
