/** client/adapters: drivers for ORMs. Each one is bundled separately and imports only its own ORM. */
export { drizzle } from "./drizzle.ts";
export { dialect, transaction } from "./kysely.ts";
export { adapter, transactions } from "./prisma.ts";
