/** Runs statements with a million tokens each, and prints their results. Its test starts it with a small heap. */
import { SqlDump } from "../../../../src/core/sql/dump/mod.ts";
import { startSqlite, TestDatabase } from "../executor/database.ts";

const database = new TestDatabase(await startSqlite());
const many = "1,".repeat(500_000);
console.log(database.write("load", `INSERT INTO gone VALUES(${many}1)`));
console.log(database.query([`SELECT 1 FROM sqlite_schema NATURAL JOIN (SELECT 1) WHERE 0 IN (${many}1)`]));
console.log(database.execute([`CREATE VIRTUAL TABLE r USING rtree(id, a, b c(${many}) /**/)`]));
const dumped = new SqlDump(database.reader, { tables: [] }).next(1 << 24);
console.log(dumped.type === "chunk" ? dumped.state : dumped.reason);
