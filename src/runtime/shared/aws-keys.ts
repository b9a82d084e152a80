/**
 * The port `FindAwsKeys` over AWS's credential providers. We choose the provider ourselves, because AWS's default chain hides the cause of
 * a failure, and goes on from a failing profile to the machine's role, which is another identity.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { spawn } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import process from "node:process";
import type { Readable } from "node:stream";
import { callbackify } from "node:util";
import { externalDataInterceptor, parseKnownFiles } from "@smithy/core/config";
import { messageOf } from "../../core/base/mod.ts";
import { type FoundAwsKeys, type HttpClient, readResponse, unlessAborted } from "../../core/ports/mod.ts";

interface Source {
  readonly name: string;
  fetch(): Promise<{ accessKeyId: string; secretAccessKey: string; sessionToken?: string; expiration?: Date }>;
}

const none = "no AWS credentials in the configuration, the environment or a profile";
const answerBytesMax = 1024 * 1024;
/** For the metadata service and the container's endpoint. `timeout` is in milliseconds. */
const localLimits = { timeout: 3_000, maxRetries: 2 };
/** The settings that make a profile a source of keys. */
const keySetting = /^(?:aws_access_key_id|role_arn|credential_process|sso_|login_session)/i;
const lookupSignal = new AsyncLocalStorage<AbortSignal>();

export async function findAwsKeys(httpClient: HttpClient, region: string, signal: AbortSignal): Promise<FoundAwsKeys> {
  const { name, fetch } = await chooseSource(handlerOver(httpClient, signal), region);
  try {
    const keys = await unlessAborted(signal, lookupSignal.run(signal, fetch));
    const { accessKeyId, secretAccessKey, sessionToken = null, expiration } = keys;
    return { accessKeyId, secretAccessKey, sessionToken, expiresMs: expiration?.getTime() ?? null };
  } catch (error) {
    const status = Reflect.get(Object(error), "statusCode");
    throw new Error(`${name}: ${causeOf(error)}${status === undefined ? "" : ` (status ${status})`}`);
  }
}

function causeOf(error: unknown): string {
  // The message of a JSON parser quotes the response, which has the secret.
  if (String(error).includes("SyntaxError")) return "the response is not valid JSON";
  const message = messageOf(error).replaceAll(/\s+/g, " ");
  const profile = /^Could not resolve credentials using profile: (\[.*?\])/.exec(message)?.[1];
  if (profile === undefined) return message;
  return `expected keys, role_arn with a source, SSO or credential_process in ${profile}, with the settings' names in lower case`;
}

async function chooseSource(requestHandler: ReturnType<typeof handlerOver>, region: string): Promise<Source> {
  const { env } = process;
  // A region in `clientConfig` would also replace that of SSO.
  const options = {
    clientConfig: { requestHandler, maxAttempts: 8 },
    parentClientConfig: { requestHandler, region },
    ignoreCache: true,
  };
  if (env.AWS_WEB_IDENTITY_TOKEN_FILE) {
    if (!env.AWS_ROLE_ARN) throw new Error("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    const { fromTokenFile } = await import("@aws-sdk/credential-provider-web-identity");
    const roleSessionName = env.AWS_ROLE_SESSION_NAME || "quolite";
    return { name: "the web identity", fetch: fromTokenFile({ ...options, roleSessionName }) };
  }
  const profiles = await parseKnownFiles(options);
  if (env.AWS_PROFILE && !Object.hasOwn(profiles, env.AWS_PROFILE))
    throw new Error(`neither ~/.aws/config nor ~/.aws/credentials has the profile ${env.AWS_PROFILE} of AWS_PROFILE`);
  if (env.AWS_PROFILE || Object.keys(profiles.default ?? {}).some((setting) => keySetting.test(setting))) {
    const { fromIni } = await import("@aws-sdk/credential-provider-ini");
    return { name: `the AWS profile ${env.AWS_PROFILE || "default"}`, fetch: fromIni({ ...options, ...localLimits }) };
  }
  if (env.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI || env.AWS_CONTAINER_CREDENTIALS_FULL_URI) {
    const { fromHttp } = await import("@aws-sdk/credential-provider-http");
    return { name: "the container's AWS role", fetch: () => fromHttp(localLimits)() };
  }
  if (env.AWS_EC2_METADATA_DISABLED?.toLowerCase() === "true") throw new Error(none);
  const { fromInstanceMetadataSource } = await import("@smithy/credential-provider-imds");
  return { name: `${none}, and no role of an instance`, fetch: fromInstanceMetadataSource(localLimits) };
}

/**
 * Runs a `credential_process`. The provider's own `exec` never ends one that hangs, and its errors quote the command and its output. The
 * command gets a process group, so that its children end with it.
 */
async function runCommand(command: string, _options: unknown): Promise<{ readonly stdout: string }> {
  const signal = lookupSignal.getStore() ?? AbortSignal.abort();
  signal.throwIfAborted();
  const detached = process.platform !== "win32";
  const child = spawn(command, { shell: true, detached, windowsHide: true, stdio: ["ignore", "pipe", "ignore"] });
  const [stdout, [code]] = await Promise.all([outputOf(child.stdout), once(child, "close", { signal })]).catch(
    (error: unknown) => {
      if (child.pid !== undefined) process.kill(detached ? -child.pid : child.pid, "SIGKILL");
      throw error;
    },
  );
  if (code !== 0) throw new Error(`credential_process failed with status ${code}. Run it by hand to see why`);
  return { stdout };
}

async function outputOf(stream: Readable): Promise<string> {
  let text = "";
  for await (const piece of stream.setEncoding("utf8")) {
    text += piece;
    if (text.length > answerBytesMax) throw new Error(`credential_process wrote over ${answerBytesMax} bytes`);
  }
  return text;
}

externalDataInterceptor.interceptToken("exec", callbackify(runCommand));

// A role's keys must never pass through a proxy, but the providers of roles accept no agent, and the runtimes' default agents obey
// `HTTP_PROXY`. So requests within a lookup get a direct agent. Those of an application that embeds quolite stay as they are.
for (const client of [http, https]) {
  const agent = new client.Agent({ proxyEnv: {} });
  client.request = new Proxy(client.request, {
    apply: (request, self, args) =>
      Reflect.apply(request, self, lookupSignal.getStore() ? args.with(0, { ...args[0], agent }) : args),
  });
}

/** The part of the SDK's `HttpRequest` that STS and SSO use. */
interface SdkRequest {
  readonly method: string;
  readonly protocol: string;
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

/** Sends the requests to STS and SSO with our own client, because the SDK's knows no proxies and no limits. */
const handlerOver = (httpClient: HttpClient, signal: AbortSignal) => ({
  async handle({ method, protocol, path, query, headers, body }: SdkRequest) {
    const search = String(new URLSearchParams(query));
    const url = `${protocol}//${headers.host}${path}${search && `?${search}`}`;
    const bytes = typeof body === "string" ? new TextEncoder().encode(body) : (body ?? null);
    const response = await lookupSignal.exit(() =>
      httpClient.request({ method, url, headers, body: bytes, tls: null, usesProxy: true }, signal),
    );
    const head = { statusCode: response.status, headers: Object.fromEntries(response.headers) };
    return { response: { ...head, body: await readResponse(response, answerBytesMax) } };
  },
});
