import { done, failed, fileNameError, isAbsolute, isJsonObject, type Outcome, withSlashes } from "../../base/mod.ts";
import { anyValue, flag, mismatch, type Parsed, parseObject, type Shape, string } from "../../base/schema/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import {
  FileStore,
  type ObjectStore,
  type OpenedBucket,
  objectError,
  openGcs,
  openS3,
  type StoreSources,
} from "../objects/mod.ts";
import { checkKeys } from "./unknown-keys.ts";

/** Where a backup's ID is stored. */
type IdPlace =
  /** In the object's metadata, under this name. */
  | { readonly type: "metadata"; readonly name: string }
  /** In a file next to the backups in this directory. */
  | { readonly type: "file"; readonly dir: string };

/** The object that a configuration file names, and its store. */
export interface BackupPlace {
  readonly store: ObjectStore;
  readonly key: string;
  /** The location as shown in log lines and in `/status`. */
  readonly name: string;
  readonly id: IdPlace;
  readonly clock: Clock;
}

const s3Fields = {
  path: string,
  access_key_id: string,
  secret_access_key: string,
  bucket: string,
  endpoint: string,
  region: string,
  force_path_style: flag,
  server_side_encryption: string,
  /** The same setting, as URLs name it. */
  sse: string,
  sse_kms_key_id: string,
  /** `sseKmsKeyId`, as URLs spell it. Keys are compared in lower case. */
  ssekmskeyid: string,
};
const gcsFields = {
  name: string,
  bucket: string,
  endpoint: string,
  credentials_path: string,
  kms_key_name: string,
  /** rqlite's files have it, but a bucket's name is unique without its project. */
  project_id: anyValue,
};
const fileFields = { dir: string, name: string };

interface OpenedPlace {
  readonly place: BackupPlace;
  /** Log lines about the keys that were ignored. */
  readonly warnings: readonly string[];
}

/** Opens the store that the fields `type` and `sub` describe, without sending a request. */
export function openPlace(type: unknown, sub: unknown, sources: StoreSources): Outcome<OpenedPlace> {
  function open<Fields extends Shape>(fields: Fields, opener: Opener<Fields>): Outcome<OpenedPlace> {
    if (!isJsonObject(sub)) return failed(`"sub": ${mismatch("an object", sub)}`);
    const warnings = checkKeys(sub, Object.keys(fields), 'in "sub"');
    if (!warnings.ok) return warnings;
    const parsed = parseObject(fields, sub);
    if (!parsed.ok) return failed(`sub: ${parsed.error}`);
    const place = opener(parsed.value, sources);
    return place.ok ? done({ place: place.value, warnings: warnings.value }) : place;
  }
  if (type === "s3") return open(s3Fields, openS3Object);
  if (type === "gcs") return open(gcsFields, openGcsObject);
  return type === "file" ? open(fileFields, openDir) : failed("unsupported storage type");
}

type Opener<Fields extends Shape> = (sub: Parsed<Fields>, sources: StoreSources) => Outcome<BackupPlace>;

function openS3Object(sub: Parsed<typeof s3Fields>, sources: StoreSources): Outcome<BackupPlace> {
  const { bucket, endpoint, region, access_key_id: accessKeyId, secret_access_key: secretAccessKey } = sub;
  const keys =
    accessKeyId === "" || secretAccessKey === "" ? null : { accessKeyId, secretAccessKey, sessionToken: null };
  const { force_path_style: forcePathStyle } = sub;
  const sse = sub.sse || sub.server_side_encryption;
  if (![sse, ""].includes(sub.server_side_encryption))
    return failed('"server_side_encryption" and "sse" are one setting, but differ: remove one');
  const kmsKeyId = sub.ssekmskeyid || sub.sse_kms_key_id;
  if (![kmsKeyId, ""].includes(sub.sse_kms_key_id))
    return failed('"sse_kms_key_id" and "sseKmsKeyId" are one setting, but differ: remove one');
  const opened = openS3({ bucket, endpoint, region, forcePathStyle, keys, sse, kmsKeyId }, sources);
  return placeIn(opened, "path", sub.path, "x-rqlite-auto-backup-id", sources);
}

function openGcsObject(sub: Parsed<typeof gcsFields>, sources: StoreSources): Outcome<BackupPlace> {
  const { bucket, endpoint, credentials_path: keyFile, kms_key_name: kmsKeyName } = sub;
  const opened = openGcs({ bucket, endpoint, keyFile, kmsKeyName }, sources);
  return placeIn(opened, "name", sub.name, "rqlite-auto-backup-id", sources);
}

/** `member` names the setting that has the key, and `idName` names the metadata field for the backup's ID. */
function placeIn(
  opened: Outcome<OpenedBucket>,
  member: string,
  key: string,
  idName: string,
  { ports }: StoreSources,
): Outcome<BackupPlace> {
  if (!opened.ok) return opened;
  const fault = objectError(member, key);
  if (fault !== null) return failed(fault);
  const { store, name } = opened.value;
  return done({ store, key, name: `${name}/${key}`, id: { type: "metadata", name: idName }, clock: ports.clock });
}

function openDir(sub: Parsed<typeof fileFields>, { ports, os, dirs }: StoreSources): Outcome<BackupPlace> {
  const [dir, key] = [withSlashes(sub.dir, os), sub.name];
  if (!isAbsolute(dir, os)) return failed(`directory path must be absolute: ${dir}`);
  if (key === "" || key === "." || key.includes("..") || /[/\\]/.test(key))
    return failed(`invalid file parameter: ${key} (must be a simple filename without path separators)`);
  const fault = fileNameError(`${dir}/${key}`, os);
  if (fault !== null) return failed(fault);
  const store = new FileStore(dirs, ports, dir);
  return done({ store, key, name: `dir:${dir}, file:${key}`, id: { type: "file", dir }, clock: ports.clock });
}
