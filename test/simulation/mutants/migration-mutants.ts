import { alone, type Mutant } from "./mutant.ts";

const where = { ...alone, uses: ["migrations"] } as const;

/** Bugs in a migration over all tenants. */
export const migrationMutants: readonly Mutant[] = [
  {
    name: "migration-without-guard",
    about: "two runners both apply a step",
    file: "src/core/client/migrations/migration.ts",
    from: "guardStatements(state)",
    to: "guardStatements(state).slice(0, 1)",
    where,
    seedsMax: 20,
  },
  {
    name: "migration-without-second-pass",
    about: "a tenant that signs up during a migration keeps the old schema",
    file: "src/core/client/migrations/tenants.ts",
    from: "if (dryRun) break;",
    to: "break;",
    where,
    seedsMax: 40,
  },
];
