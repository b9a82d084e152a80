/**
 * The record of dropped databases and freed names: the table `sqlite_drops` in the default database.
 *
 * A drop adds a row with the database's identity, which tells an erasure that the database was dropped and not lost. A rename adds one with
 * the identity 0. Both have the leader's time, so that a token which was issued for a name's former owner can be refused. Rows are kept
 * for ever and take about 25 bytes. They hold only a hash of the name, because a name can identify a customer.
 */

/** Returns the FNV-1a hash of a valid database name, folded to 48 bits. It is part of the data format. */
export function nameHash(name: string): number {
  let hash = 0xcbf29ce484222325n;
  for (const character of name) hash = BigInt.asUintN(64, (hash ^ BigInt(character.charCodeAt(0))) * 0x100000001b3n);
  return Number(BigInt.asUintN(48, hash ^ (hash >> 48n)));
}

/**
 * Selects the Unix time in ms at which a drop or a rename has last freed a name, or NULL if none has. It is a lookup by the primary key.
 * See `isListMissing` for a cluster without the table.
 */
export const vacatedQuery = (name: string): string =>
  `SELECT max(time) AS time FROM sqlite_drops WHERE name_hash = ${nameHash(name)}`;
