/** The port `FindAwsKeys` over AWS's chain of credential providers. */
import os from "node:os";
import process from "node:process";
import { type DefaultProviderInit, defaultProvider } from "@aws-sdk/credential-provider-node";
import { messageOf } from "../../core/base/mod.ts";
import {
  awsLookupMsMax,
  type FoundAwsKeys,
  type HttpClient,
  readResponse,
  unlessAborted,
} from "../../core/ports/mod.ts";

const responseBytesMax = 1024 * 1024;

/** The chain can't end a `credential_process`, so all callers wait for the same lookup. Hung processes would pile up otherwise. */
let pending: Promise<FoundAwsKeys> | null = null;

export async function findAwsKeys(httpClient: HttpClient, region: string, signal: AbortSignal): Promise<FoundAwsKeys> {
  pending ??= lookUp(httpClient, region).finally(() => {
    pending = null;
  });
  try {
    return await unlessAborted(signal, pending);
  } catch (error) {
    throw new Error(causeOf(error));
  }
}

async function lookUp(httpClient: HttpClient, region: string): Promise<FoundAwsKeys> {
  const { env } = process;
  const isWebIdentity = Boolean(env.AWS_WEB_IDENTITY_TOKEN_FILE);
  if (isWebIdentity && !env.AWS_ROLE_ARN) throw new Error("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
  const requestHandler = handlerOver(httpClient, AbortSignal.timeout(awsLookupMsMax));
  const { accessKeyId, secretAccessKey, sessionToken, expiration } = await defaultProvider({
    // The chain would prefer a profile to the web identity.
    ...(isWebIdentity && { profile: "default", filepath: os.devNull, configFilepath: os.devNull }),
    roleSessionName: env.AWS_ROLE_SESSION_NAME || "quolite",
    ignoreCache: true,
    // For the metadata service and the container's endpoint, in milliseconds. The default is one attempt of one second.
    timeout: 3_000,
    maxRetries: 2,
    clientConfig: { requestHandler, maxAttempts: 8 },
    parentClientConfig: { requestHandler, region },
    logger: profileGuard(!isWebIdentity && Boolean(env.AWS_PROFILE)),
  })();
  return { accessKeyId, secretAccessKey, sessionToken: sessionToken ?? null, expiresMs: expiration?.getTime() ?? null };
}

/**
 * Returns a logger that ends the chain at a profile that fails. The chain would go on to the machine's role, which is another identity, and
 * only its log has the cause. `isNamed` is false for the default profile, which need not have credentials.
 */
function profileGuard(isNamed: boolean): NonNullable<DefaultProviderInit["logger"]> {
  let cause: string | undefined;
  const ignore = (): void => undefined;
  const debug = (line: string): void => {
    const isPastProfile = line.endsWith("defaultProvider::fromProcess");
    if (isPastProfile && (isNamed || !cause?.includes("using profile: [default]")))
      throw new Error(cause ?? "the source of the AWS profile gave no keys");
    cause = /^@smithy\/property-provider -> (.*)/.exec(line)?.[1];
  };
  return { debug, info: ignore, warn: ignore, error: ignore };
}

/** Says what the chain's errors leave out, and drops what may be secret: a command, its output, and the text of a response. */
function causeOf(error: unknown): string {
  const message = messageOf(error);
  if (String(error).includes("SyntaxError")) return "the response with the AWS keys is not valid JSON";
  if (String(error).startsWith("TimeoutError"))
    return "the source of the AWS keys has not answered in time. If it is a credential_process that hangs, end that process";
  if (message.startsWith("Command failed"))
    return "the credential_process of the AWS profile failed. Run it by hand to see why";
  if (!message.includes("from any providers")) return message;
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: relative, AWS_CONTAINER_CREDENTIALS_FULL_URI: full } = process.env;
  const role = relative || full ? "container's" : "instance's";
  return `no AWS credentials in the configuration, the environment or a profile, and none from the ${role} role`;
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
    const response = await httpClient.request(
      { method, url, headers, body: bytes, tls: null, usesProxy: true },
      signal,
    );
    const head = { statusCode: response.status, headers: Object.fromEntries(response.headers) };
    return { response: { ...head, body: await readResponse(response, responseBytesMax) } };
  },
});
