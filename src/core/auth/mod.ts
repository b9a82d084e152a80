/** auth: users, permissions, certificates. */
export { basicHeader, readBasicHeader } from "./basic-header.ts";
export { Certificates } from "./certificates.ts";
export { type ClusterKeys, type DerivedKey, keyReader, openClusterKeys } from "./cluster-key.ts";
export {
  type Authorizer,
  type Binding,
  CredentialStore,
  type DatabaseFacts,
  type Decision,
  type FindUser,
  type Grant,
  type OpenUse,
  type RequestOrigin,
  type WrongDatabase,
} from "./credential-store.ts";
export type { Identity, Recognition } from "./credentials.ts";
export type { User } from "./credentials-file.ts";
export type { TokenFinder } from "./issued-credentials.ts";
export { loggedUserOf, openCredentials } from "./node-credentials.ts";
export { PasswordChecks } from "./password-checks.ts";
export { type PasswordChecked, startPasswordWorker } from "./password-worker.ts";
export {
  clientPermissions,
  hasPermission,
  isAboutData,
  isPermission,
  type Permission,
  permissionsOf,
  tokenPermissions,
} from "./permission.ts";
export { Revocations } from "./revocations.ts";
export { hashForOutbox, hashOfSecret, hashOfSubject, mayBeRevoked, secretOf } from "./secrets.ts";
export { readHttpTls, readNodeTls } from "./tls-files.ts";
export type { KeyedCredentials, NodeCredentials } from "./watched-credentials.ts";
export { payloadOf, type TokenRejection, webTokenOf } from "./web-tokens.ts";
