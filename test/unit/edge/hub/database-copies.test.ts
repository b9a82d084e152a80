import { expect, test } from "vitest";
import { type DatabaseIdentity, logIndex } from "../../../../src/core/base/mod.ts";
import { StopSwitch } from "../../../../src/core/base/streams/mod.ts";
import type { NodeHost } from "../../../../src/core/cluster/host/mod.ts";
import { DatabaseCopies } from "../../../../src/core/edge/hub/database-copies.ts";
import type { Guest } from "../../../../src/core/edge/hub/guest.ts";
import { WatchedDatabase } from "../../../../src/core/edge/hub/watched-database.ts";

const pageCount = 1_000;
const viewBytes = 4 * pageCount;

function newDatabase(id: number): WatchedDatabase {
  const database = new WatchedDatabase({ id, name: `shop-${id}`, identity: id as DatabaseIdentity });
  database.moveTo({ pageSize: 4096, pageCount, checksum: 1n }, null);
  return database;
}

/** Returns copies whose requests for a view are answered at once, and what they hold of the node. */
function startCopies(bytesMax: number) {
  const held = { pins: 0, bytes: 0 };
  const lendPages = () => {
    held.pins++;
    return { isReleased: () => false, release: () => held.pins-- };
  };
  const charge = (bytes: number): void => {
    held.bytes += bytes;
  };
  const copies: DatabaseCopies = new DatabaseCopies({
    host: { snapshots: { lendPages } } as unknown as NodeHost,
    memory: { bytesMax, charge },
    askForView: (database) => {
      const view = { root: 2, layers: [1], roles: new Uint32Array(pageCount) };
      copies.viewed(database, { type: "view", id: database.target.id, at: logIndex(1), view });
    },
    freed: () => {},
  });
  const begin = async (database: WatchedDatabase): Promise<Guest | null> => {
    const guest = {} as Guest;
    return (await copies.begin(guest, database, new StopSwitch())) === null ? null : guest;
  };
  return { copies, held, begin };
}

test("guests of one state share its memory and its pin, and no copy begins beyond an eighth of the budget", async () => {
  const { copies, held, begin } = startCopies(8 * 2 * viewBytes);
  const shop = newDatabase(1);
  const guests = [await begin(shop), await begin(shop), await begin(newDatabase(2))];
  expect(held).toEqual({ pins: 2, bytes: 2 * viewBytes });
  expect(await begin(newDatabase(3))).toBeNull();
  for (const guest of guests) if (guest !== null) copies.end(guest);
  expect(held).toEqual({ pins: 0, bytes: 0 });
  expect(await begin(newDatabase(3))).not.toBeNull();
});
