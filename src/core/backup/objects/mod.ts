/** backup/objects: object stores (S3, GCS, SFTP and local directories) behind one interface. */
export { isDenial, isPermanent } from "./exchange.ts";
export { FileStore } from "./file-store.ts";
export { GcsStore } from "./gcs-store.ts";
export { type GoogleAddresses, GoogleCredentials, parseServiceAccount } from "./google-credentials.ts";
export type { ObjectBody, ObjectHead, ObjectInfo, ObjectStore, PutOptions, StorePorts } from "./object-store.ts";
export { S3Store } from "./s3-store.ts";
export { isScratch } from "./scratch-files.ts";
export { type OpenedBucket, objectError, openGcs, openS3, type StoreSources } from "./store-sources.ts";
export { openStoreUrl, type ReplicaPlace } from "./store-url.ts";
