/** cli/migrate: applies a directory of SQL files to the databases of a running cluster. */
export { migrateOptions, runMigrate } from "./run-migrate.ts";
