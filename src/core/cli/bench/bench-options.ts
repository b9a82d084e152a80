import { bool, string, uint } from "../../config/mod.ts";

/** Flags of `quolite bench`. Names and defaults are rqbench's, except for flags that are marked `ours`. */
export const benchOptions = {
  a: string("localhost:4001", "HOST:PORT", "Address of the node. It must serve HTTP, not HTTPS."),
  b: uint(1n, "N", "Copies of the statement in each request."),
  c: uint(1n, "N", "Requests at a time, each on a connection of its own.", { ours: true }),
  m: uint(0n, "N", "Print the progress after every N requests; 0 = never."),
  n: uint(100n, "N", "Number of requests."),
  o: string("", "SQL", "Statement that is executed once, before the others."),
  p: string("/db/execute", "PATH", "Path that the statements are sent to. It may have a query string."),
  q: bool(false, "Send queued writes. At the end, wait until they are written."),
  t: string("http", "NAME", "Transport. There is only http."),
  x: bool(false, "Run each request as a transaction."),
};
