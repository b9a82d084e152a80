import { done, failed, homeOf, messageOf, type Outcome } from "../../base/mod.ts";
import {
  type AsyncFiles,
  type AwsKeys,
  type ClientTls,
  type Files,
  type FindAwsKeys,
  readText,
  type Sftp,
} from "../../ports/mod.ts";
import { AwsCredentials, keysInEnvironment } from "./aws-credentials.ts";
import { GcsStore } from "./gcs-store.ts";
import {
  type GoogleAddresses,
  GoogleCredentials,
  parseServiceAccount,
  type ServiceAccount,
} from "./google-credentials.ts";
import type { ObjectStore, StorePorts } from "./object-store.ts";
import { S3Store } from "./s3-store.ts";

export interface StoreSources {
  readonly ports: StorePorts;
  /** As in the `Process` port. */
  readonly os: string;
  readonly sftp: Sftp;
  /** For keys and settings. */
  readonly files: Files;
  /** For stores in directories, which may be network mounts. */
  readonly dirs: AsyncFiles;
  readonly findAwsKeys: FindAwsKeys;
  readonly google: GoogleAddresses;
  env(name: string): string | undefined;
}

/** A bucket and its name in log lines and in `/status`. */
export interface OpenedBucket {
  readonly store: ObjectStore;
  /** `s3://BUCKET`, without secrets. */
  readonly name: string;
}

/** A bucket's configured settings. Empty strings fall back to the environment. */
export interface S3Settings {
  readonly bucket: string;
  readonly endpoint: string;
  readonly region: string;
  /** Null to choose by the endpoint. */
  readonly forcePathStyle: boolean | null;
  /** Null to use the environment's keys. */
  readonly keys: AwsKeys | null;
  /** The algorithm of server-side encryption. Empty for the bucket's default, or for `aws:kms` if there is a key ID. */
  readonly sse: string;
  /** ID, alias or ARN of a KMS key. Empty for the key that AWS manages. */
  readonly kmsKeyId: string;
  readonly storageClass?: string;
  /** Path of a PEM file with authorities to trust for the store, besides the system's. */
  readonly caFile?: string;
  /** Whether to accept any certificate of the store. Services that issue credentials are still verified. */
  readonly skipsVerify?: boolean;
  /** Whether uploads have a `Content-MD5` header. */
  readonly sendsMd5?: boolean;
}

function tlsOf(
  { caFile = "", skipsVerify = false }: S3Settings,
  { files, env }: StoreSources,
): Outcome<ClientTls | null> {
  const tls = { cert: null, key: null, authorities: null, trustsAnyServer: skipsVerify, serverName: null };
  if (caFile === "") return done(skipsVerify ? tls : null);
  // A shell doesn't expand a tilde inside a URL.
  const path = caFile.replace(/^~(?=[/\\])/, () => homeOf(env) ?? "~");
  try {
    const pem = readText(files, path);
    if (pem === null) return failed(`caFile: open ${path}: no such file or directory`);
    if (!pem.includes("-----BEGIN CERTIFICATE-----"))
      return failed(`caFile: expected certificates in PEM, found none in ${path}`);
    return done({ ...tls, extraAuthorities: pem });
  } catch (error) {
    return failed(`caFile: ${messageOf(error)}`);
  }
}

/** Returns the headers that request server-side encryption. */
function encryptionOf({ sse, kmsKeyId }: S3Settings): Outcome<Readonly<Record<string, string>>> {
  const header = "x-amz-server-side-encryption";
  if (!["", "AES256", "aws:kms", "aws:kms:dsse"].includes(sse))
    return failed(`server-side encryption must be AES256, aws:kms or aws:kms:dsse, not "${sse}"`);
  if (kmsKeyId === "") return done(sse === "" ? {} : { [header]: sse });
  if (sse === "AES256")
    return failed("a KMS key ID needs the server-side encryption aws:kms or aws:kms:dsse, not AES256");
  if (!/^[!-~]+$/.test(kmsKeyId)) return failed("the KMS key ID must be an ID, alias or ARN in ASCII, without spaces");
  return done({ [header]: sse || "aws:kms", [`${header}-aws-kms-key-id`]: kmsKeyId });
}

/** Opens a bucket of Amazon S3 or of a compatible store, without sending any request. */
export function openS3(settings: S3Settings, sources: StoreSources): Outcome<OpenedBucket> {
  const { ports, findAwsKeys, env } = sources;
  const { bucket, storageClass = "" } = settings;
  const keys = settings.keys ?? keysInEnvironment(env);
  const endpoint = endpointOf(settings.endpoint || env("AWS_ENDPOINT_URL_S3") || env("AWS_ENDPOINT_URL") || "");
  const region = settings.region || env("AWS_REGION") || env("AWS_DEFAULT_REGION") || "us-east-1";
  const fault = endpointError(endpoint) ?? objectError("bucket", bucket);
  if (fault !== null) return failed(fault);
  if (/^(?:GLACIER|DEEP_ARCHIVE)$|[^\w-]/i.test(storageClass))
    return failed(`storageClass must be one that can be read at once, such as STANDARD_IA, not "${storageClass}"`);
  const encryption = encryptionOf(settings);
  if (!encryption.ok) return encryption;
  const tls = tlsOf(settings, sources);
  if (!tls.ok) return tls;
  const credentials =
    keys === null
      ? new AwsCredentials(ports, findAwsKeys)
      : { current: () => Promise.resolve(keys), forget: () => undefined };
  const forcePathStyle = settings.forcePathStyle ?? endpoint !== null;
  const store = new S3Store(ports, {
    bucket,
    region,
    endpoint,
    forcePathStyle,
    objectHeaders: { ...encryption.value, ...(storageClass !== "" && { "x-amz-storage-class": storageClass }) },
    tls: tls.value,
    sendsMd5: settings.sendsMd5 === true,
    credentials,
  });
  return done({ store, name: endpoint === null ? `s3://${bucket}` : `${endpoint}/${bucket}` });
}

/** A bucket's configured settings. Empty strings fall back to the environment. */
interface GcsSettings {
  readonly bucket: string;
  readonly endpoint: string;
  /** Path of a service account's key file. */
  readonly keyFile: string;
  /** The Cloud KMS key that encrypts new objects. Empty for the bucket's default. */
  readonly kmsKeyName: string;
}

const kmsKeyForm = /^projects\/[^/]+\/locations\/[^/]+\/keyRings\/[^/]+\/cryptoKeys\/[^/]+$/;

/** Opens a bucket of Google Cloud Storage, without sending any request. */
export function openGcs(settings: GcsSettings, { ports, files, google, env }: StoreSources): Outcome<OpenedBucket> {
  const { bucket, kmsKeyName } = settings;
  const endpoint = endpointOf(settings.endpoint) ?? "https://storage.googleapis.com";
  const fault = endpointError(endpoint) ?? objectError("bucket", bucket);
  if (fault !== null) return failed(fault);
  if (kmsKeyName !== "" && !kmsKeyForm.test(kmsKeyName))
    return failed(`the KMS key must be projects/P/locations/L/keyRings/R/cryptoKeys/K, not "${kmsKeyName}"`);
  const keyFile = settings.keyFile || env("GOOGLE_APPLICATION_CREDENTIALS") || "";
  const account = keyFile === "" ? done(null) : readAccount(files, keyFile);
  if (!account.ok) return account;
  const credentials = new GoogleCredentials(ports, account.value, google);
  return done({ store: new GcsStore(ports, { bucket, endpoint, credentials, kmsKeyName }), name: `gs://${bucket}` });
}

const url = /^https?:\/\/(?:[\w.-]+|\[[\da-f:.]+\])(?::\d+)?(?:\/(?:[\w.~/-]|%[\da-f]{2})*)?$/i;

/** Adds `https://` if there is no scheme. Returns null if no endpoint is given. */
function endpointOf(text: string): string | null {
  if (text === "") return null;
  return (/^https?:\/\//i.test(text) ? text : `https://${text}`).replace(/\/+$/, "");
}

/** The message omits any credentials that the endpoint contains. */
const endpointError = (endpoint: string | null): string | null =>
  endpoint === null || url.test(endpoint)
    ? null
    : `invalid endpoint: ${endpoint.replace(/\/\/.*@/, "//")} (must be https://HOST[:PORT][/PATH], with special characters as %XX)`;

/** Returns what is wrong with a bucket or object name, or null. `member` names the setting in the message. */
export function objectError(member: string, name: string): string | null {
  if (name === "") return `"${member}" is missing`;
  const isNormal = name.split("/").every((part) => part !== "." && part !== "..");
  return isNormal ? null : `invalid ${member}: ${name} (must have no parts . and ..)`;
}

function readAccount(files: Files, path: string): Outcome<ServiceAccount> {
  const text = readText(files, path);
  if (text === null) return failed(`open ${path}: no such file or directory`);
  const account = parseServiceAccount(text);
  return account.ok ? account : failed(`${path}: ${account.error}`);
}
