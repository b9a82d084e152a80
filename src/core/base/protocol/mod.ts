/** base/protocol: texts that released clients or nodes match on, so they must never change. Most error texts begin a longer message. */
export const outcomeUnknown = "carried out is unknown";
export const unknownEnding = "; whether this request was carried out is unknown";
export const answerLost = "its answer is lost";
export const answerTooLong = "this request was carried out, but its answer is lost: it was too long to be kept";
export const noSuchDatabase = "no such database";
export const noSuchLease = "no such lease";
export const noSuchNode = "node not found in cluster";
export const noVoterLeft = "need at least one voter in configuration";
export const noWrites = "this node accepts no writes";
export const noSuchToken = "no such token";
export const notDumped = "can't dump the table";
export const tooManyLeases = "too many leases";
export const notLeader = "not leader";
export const staleRead = "stale read";
export const noLeader = "leader not found";
export const notOpen = "store not open";
export const stopping = "raft is already shutdown";
export const enqueueTimeout = "timed out enqueuing operation";
export const unverifiedLeader = "failed to verify leader: ";
export const rolledBack = "transaction rolled back: ";
export const leaderChanged = "the leader has changed";
export const ended = "canceled by an administrator";
export const disconnected = "its client has disconnected";
export const tokenEnded = "its token is no longer valid";
export const leftOpen =
  "a transaction that stays open must begin with a BEGIN or SAVEPOINT of its own: it was rolled back";
export const uncommitted = "transaction left open at the end of the request";

/** The response header with an error's code, for which rqlite's bodies have no place. */
export const codeHeader = "X-Quolite-Error";

/** Stands for the default database where a name is expected. No named database can have it. */
export const defaultDatabase = "(default)";

/** How a dump begins. */
export const dumpStart = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n";
/** How a dump of the default database begins if there are named ones. The node that answers the client refuses it by this comment. */
export const partialDumpStart = `${dumpStart}-- This dump has only the default database, and none of the named ones.\n`;

/** Begins the SQL of a migration. It was written for an earlier schema, so an unknown name in double quotes stays a string. */
export const migrationMark = "/* quolite migration */";

/** Name prefix of the staging tables that hold a large import until it commits. Change streams and the console omit these tables. */
export const waitingPrefix = "_quolite_import_";

/** Returns whether a node has refused a request without any effect, because the leader is changing or overloaded. */
export function lacksLeader(message: string): boolean {
  if (message.startsWith(unverifiedLeader)) return !message.includes(";");
  return [notLeader, noLeader, notOpen, stopping, enqueueTimeout].includes(message.trimEnd());
}

/** Converts an error message for libSQL's clients into the plain SQLite message that rqlite's clients expect. */
export const plainMessage = ({ message }: { readonly message: string }): string =>
  message.replace(/^SQLite error: |^SQL input error: (.*) \(at offset \d+\)$/s, "$1");

export {
  type AutomaticKey,
  formatOffer,
  formatProvisionalTicket,
  formatSlot,
  formatTicket,
  formatTicketAnswer,
  type KeyTicket,
  parseAutomaticKey,
  parseOffer,
  parseTicketAnswer,
  renewalMark,
  resumedKey,
  slotOf,
  ticketRequestKey,
  ticketSlot,
} from "./automatic-key.ts";
export { heartbeats } from "./heartbeats.ts";
export { asOwnSql, isOwnSql } from "./own-mark.ts";
