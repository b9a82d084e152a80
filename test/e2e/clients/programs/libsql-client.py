"""Uses libSQL's Python client over HTTP. The first node is about to die."""

import asyncio
import sys

from libsql_client import LibsqlError, create_client


async def main(urls):
    clients = [create_client(url) for url in urls]
    first, second, third = clients
    await first.execute("CREATE TABLE python_libsql (id INTEGER PRIMARY KEY, name TEXT UNIQUE, data BLOB)")
    inserted = await second.execute("INSERT INTO python_libsql(name, data) VALUES (?, ?)", ["fiona", b"\x01\xff"])
    assert (inserted.rows_affected, inserted.last_insert_rowid) == (1, 1)
    found = await third.execute("SELECT * FROM python_libsql")
    assert found.rows[0].astuple() == (1, "fiona", b"\x01\xff")
    try:
        await second.execute("INSERT INTO python_libsql(name) VALUES ('fiona')")
        raise AssertionError("a name twice")
    except LibsqlError as error:
        assert error.code == "SQLITE_CONSTRAINT" and "UNIQUE constraint failed" in str(error)
    count = "SELECT count(*) FROM python_libsql"
    results = await third.batch(["INSERT INTO python_libsql(name) VALUES ('a')", count])
    assert results[1].rows[0][0] == 2

    print("half", flush=True)
    for row in range(20):
        await second.execute("INSERT INTO python_libsql(name) VALUES (?)", [f"late {row}"])
    assert (await second.execute(count)).rows[0][0] == 22
    for client in clients:
        await client.close()
    print("done", flush=True)


asyncio.run(main(sys.argv[1:]))
