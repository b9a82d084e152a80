"""What the manual of pyrqlite shows, on the nodes whose URLs are the arguments, the first of which is about to die."""
import datetime
import sys
from urllib.parse import urlsplit

import pyrqlite.dbapi2 as dbapi2

nodes = [urlsplit(url) for url in sys.argv[1:]]


def connect(node, **options):
    return dbapi2.connect(host=node.hostname, port=node.port, user=node.username, password=node.password, **options)


connection = connect(nodes[0])
with connection.cursor() as cursor:
    cursor.execute("CREATE TABLE py (id integer not null primary key, name text)")
    cursor.executemany("INSERT INTO py(name) VALUES(?)", seq_of_parameters=(("a",), ("b",)))
    cursor.execute("INSERT INTO py(name) VALUES(:name)", {"name": "it's c"})
    assert cursor.lastrowid == 3, cursor.lastrowid
    cursor.execute("SELECT id, name FROM py WHERE name = ?", ("a",))
    row = cursor.fetchone()
    assert (row["id"], row["name"]) == (1, "a"), row
    cursor.execute("UPDATE py SET name = 'd' WHERE id > 1")
    assert cursor.rowcount == 2, cursor.rowcount
    assert [column[0] for column in cursor.execute("SELECT * FROM py").description] == ["id", "name"]
    cursor.execute("INSERT INTO py(name) VALUES('queued')", queue=True, wait=True)
    assert cursor.execute("SELECT count(*) FROM py", consistency="strong").fetchone()[0] == 4
    try:
        cursor.execute("INSERT INTO py(id) VALUES(1)")
        raise AssertionError("a duplicate was taken")
    except dbapi2.Error as error:
        assert "UNIQUE constraint failed: py.id" in str(error), error

typed = connect(nodes[1], detect_types=dbapi2.PARSE_DECLTYPES)
with typed.cursor() as cursor:
    today, now = datetime.date(2024, 2, 29), datetime.datetime(2024, 2, 29, 13, 14, 15, 161718)
    cursor.execute("CREATE TABLE py_types (d date, t timestamp, b blob, f float, n integer)")
    cursor.execute("INSERT INTO py_types VALUES(?, ?, ?, ?, ?)", (today, now, b"\x00\xff", 1.5, None))
    values = tuple(cursor.execute("SELECT * FROM py_types").fetchone())
    assert values == (today, now, b"\x00\xff", 1.5, None), values
    assert [row[0] for row in cursor.execute("SELECT x'ff' UNION ALL SELECT 'Shop'").fetchall()] == ["/w==", "Shop"]
    assert cursor.execute("SELECT max(b) FROM py_types").fetchone()[0] == b"\x00\xff"
    images = cursor.execute("SELECT unhex(printf('%.2000000c', 'f')) FROM json_each('[1, 2, 3]')").fetchall()
    assert [row[0] for row in images] == [b"\xff" * 1_000_000] * 3
typed.close()

print("half", flush=True)
late = 100
while late < 130:
    try:
        with connection.cursor() as cursor:
            cursor.execute("INSERT INTO py(id, name) VALUES(?, 'late') ON CONFLICT DO NOTHING", (late,))
        late += 1
    except OSError:  # This client knows one node; which is the next is for its user to say.
        connection.close()
        nodes.append(nodes.pop(0))
        connection = connect(nodes[0])
with connection.cursor() as cursor:
    assert cursor.execute("SELECT count(*) FROM py WHERE name = 'late'").fetchone()[0] == 30
connection.close()
print("done", flush=True)
