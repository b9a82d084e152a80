/** A comment, because it has to reach the leader with a forwarded request, whatever the leader's release. */
const mark = "/*quolite*/";

/** Marks a statement as the node's or the console's own, which keeps it out of the statement statistics. */
export const asOwnSql = (sql: string): string => mark + sql;

export function isOwnSql(sql: Uint8Array): boolean {
  for (let at = 0; at < mark.length; at++) if (sql[at] !== mark.charCodeAt(at)) return false;
  return true;
}
