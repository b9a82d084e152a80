// The database's HTTP API within your own server. Everybody may read the notes. Only Fiona may send SQL:
// curl --user fiona:secret 'localhost:3000/sql/db/query?q=SELECT+*+FROM+note'
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { basicAuth } from "hono/basic-auth";
import { mount } from "hono/mount";
import { open } from "quolite";

// The database has no users of its own, because this server asks for the password.
const db = await open({ dir: "api-data", withoutClusterKey: true });
await db.execute("CREATE TABLE IF NOT EXISTS note(id INTEGER PRIMARY KEY, text TEXT)");

const app = new Hono()
  .get("/notes", async (context) => context.json(await db.query("SELECT * FROM note ORDER BY id")))
  .use("/sql/*", basicAuth({ username: "fiona", password: process.env.PASSWORD ?? "secret" }))
  .all("/sql/*", mount(db.fetch));

const server = serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) =>
  console.log(`http://localhost:${port}/notes`),
);

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => server.close(() => db.close()));
