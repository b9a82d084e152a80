/** server/leases: grants leases, and deletes their rows when their holders stop renewing them. */
export { Leases } from "./leases.ts";
