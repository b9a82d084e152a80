// The project does not install the ORMs. A test checks the published types against the real ones.

declare module "drizzle-orm/libsql/driver-core" {
  export function construct(client: object, config: object): { transaction(work: unknown): Promise<unknown> };
}

declare module "kysely" {
  export class SqliteAdapter {}
  export class SqliteQueryCompiler {}
  export class SqliteIntrospector {
    constructor(kysely: object);
  }
}
