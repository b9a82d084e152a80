/** requests/transactions: keeps the transactions and temporary objects that outlive a request, on the leader. */
export { type TransactionOperations, Transactions } from "./transactions.ts";
