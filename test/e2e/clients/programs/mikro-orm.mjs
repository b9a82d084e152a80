// Updates the schema to one entity with the given columns, and prints the changes that MikroORM still wants afterwards.
import { EntitySchema, MikroORM } from "@mikro-orm/libsql";

const columns = process.argv.slice(2).map((name) => [name, { type: "string", nullable: true }]);
const properties = { id: { type: "number", primary: true }, ...Object.fromEntries(columns) };
const orm = await MikroORM.init({
  entities: [new EntitySchema({ name: "Author", properties })],
  dbName: "libsql://quolite",
  driverOptions: { connection: { filename: process.env.URL } },
  password: process.env.TOKEN,
});
await orm.schema.updateSchema();
console.log(JSON.stringify(await orm.schema.getUpdateSchemaSQL()));
await orm.close();
