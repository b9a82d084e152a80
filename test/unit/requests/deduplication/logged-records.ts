import { logIndex, present } from "../../../../src/core/base/mod.ts";
import type { ReceiptTable } from "../../../../src/core/requests/deduplication/receipt-table.ts";
import { decodeKeyRecord, type LoggedReply } from "../../../../src/core/storage/log/mod.ts";

/** Adds a record to a table as if the entry `index` had brought it. */
export function logRecord(table: ReceiptTable, index: number, { forwardId, response }: LoggedReply): void {
  table.logged(decodeKeyRecord(forwardId, logIndex(index), present(response, "a record has bytes").bytes));
}
