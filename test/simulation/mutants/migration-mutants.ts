import { alone, type Mutant } from "./mutant.ts";

const file = "src/core/client/migration.ts";
const where = { ...alone, uses: ["migrations"] } as const;

/** Bugs in a migration over all tenants. */
export const migrationMutants: readonly Mutant[] = [
  {
    name: "migration-without-guard",
    about: "two runners both apply a step",
    file,
    from: "guard(version), ",
    to: "",
    where,
    seedsMax: 20,
  },
  {
    name: "migration-without-second-pass",
    about: "a tenant that signs up during a migration keeps the old schema",
    file,
    from: "await Promise.all(workers);",
    to: "return { migrated, failed };",
    where,
    seedsMax: 40,
  },
];
