"""Uses libSQL's Python client over WebSockets, which has transactions there. The first node is about to die."""

import asyncio
import sys

from libsql_client import LibsqlError, create_client

again = {"SQLITE_BUSY", "STREAM_EXPIRED", "UNAVAILABLE", "FAILED", "OUTCOME_UNKNOWN"}


async def add(client, name):
    """Inserts a name if it isn't there, and again if the leader changes meanwhile."""
    while True:
        transaction = client.transaction()
        try:
            found = await transaction.execute("SELECT count(*) FROM python_socket WHERE name = ?", [name])
            if found.rows[0][0] == 0:
                await transaction.execute("INSERT INTO python_socket(name) VALUES (?)", [name])
            await transaction.commit()
            return
        except LibsqlError as error:
            if error.code not in again:
                raise
        finally:
            transaction.close()


async def main(urls):
    clients = [create_client(url) for url in urls]
    first, second, third = clients
    await first.execute("CREATE TABLE python_socket (id INTEGER PRIMARY KEY, name TEXT UNIQUE, data BLOB)")
    inserted = await second.execute("INSERT INTO python_socket(name, data) VALUES (?, ?)", ["fiona", b"\x01\xff"])
    assert (inserted.rows_affected, inserted.last_insert_rowid) == (1, 1)
    found = await third.execute("SELECT * FROM python_socket")
    assert found.rows[0].astuple() == (1, "fiona", b"\x01\xff")
    undone = second.transaction()
    await undone.execute("DELETE FROM python_socket")
    await undone.rollback()
    await asyncio.gather(*[add(client, f"early {row}") for row in range(5) for client in clients])

    print("half", flush=True)
    for row in range(20):
        await add(second if row % 2 == 0 else third, f"late {row}")
    assert (await third.execute("SELECT count(*) FROM python_socket")).rows[0][0] == 26
    for client in clients:
        await client.close()
    print("done", flush=True)


asyncio.run(main(sys.argv[1:]))
