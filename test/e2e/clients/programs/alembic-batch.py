"""Runs the statements after the URL, and then changes a column of `author`."""
import sys

from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import create_engine

url, *statements = sys.argv[1:]
with create_engine(url.replace("http:", "sqlite+libsql:")).begin() as connection:
    for statement in statements:
        connection.exec_driver_sql(statement)
    with Operations(MigrationContext.configure(connection)).batch_alter_table("author") as batch:
        batch.alter_column("name", nullable=False)
