/** cli/connection: the options with which `sql`, `migrate` and `bench` reach a node. */
export {
  authorizationOf,
  connectionError,
  connectionOptions,
  databaseOf,
  readNodeUrls,
  readTls,
  readToken,
  type TlsSettings,
  tlsOfFlags,
  withScheme,
} from "./connection-options.ts";
