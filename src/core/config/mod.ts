/** config: option table, flags, help; files that flags name. */
export { type Address, isLoopback, isUnspecifiedIp, parseAddress } from "./address.ts";
export {
  type CommandLine,
  dataDirArgument,
  defaultDir,
  exposedKeyError,
  parseCommandLine,
  versionLine,
} from "./command-line.ts";
export type {
  Config,
  DiscoveryConfig,
  ExtensionPack,
  HttpTlsConfig,
  HubConfig,
  LogLevel,
  NodeTlsConfig,
  OtlpConfig,
  TransactionLimits,
} from "./config.ts";
export { type ParsedFlags, parseFlags } from "./flag-parser.ts";
export {
  flagsText,
  helpText,
  type ListedOption,
  listFlags,
  nodeFlags,
  optionsText,
} from "./help-text.ts";
export { type HostEnvironment, hostEnvironmentOf } from "./host-environment.ts";
export { memoryLimit, systemText } from "./memory-limit.ts";
export { type AnyOption, bool, type Option, type Options, string, uint } from "./option.ts";
export { optionGroups } from "./option-table.ts";
export { readAheadWarning } from "./read-ahead.ts";
export { shownCommand } from "./shown-command.ts";
export { type ReadFiles, readNamedFile, WatchedFiles } from "./watched-files.ts";
