// Runs the statements after the URL, and then changes a column of `author`.
import Client from "@libsql/knex-libsql";
import knex from "knex";

const [filename, ...statements] = process.argv.slice(2);
const db = knex({ client: Client, connection: { filename }, useNullAsDefault: true });
const migration = {
  async up(transaction) {
    for (const statement of statements) await transaction.raw(statement);
    await transaction.schema.alterTable("author", (table) => table.text("name").notNullable().alter());
  },
  down: () => Promise.reject(new Error("irreversible")),
};
const migrationSource = { getMigrations: () => ["name"], getMigrationName: String, getMigration: () => migration };
await db.migrate.latest({ migrationSource });
await db.destroy();
