/** client/migrations: plans and runs schema migrations, in one database or in all. */
export { Migration, type RunnerOptions } from "./migration.ts";
export type { Plan } from "./plan.ts";
export type { MigrationTarget } from "./target.ts";
export { TenantMigration } from "./tenants.ts";
