/** `all` implies every other permission, and allows some operations that no other permission does. */
export const clientPermissions = [
  "execute",
  "query",
  "backup",
  "load",
  "optimize",
  "snapshot",
  "remove",
  "promote",
  "demote",
  "status",
  "ready",
  "leader-ops",
  "ui",
  "all",
] as const;

/** `replicate` admits a guest, which only a token can do. */
export const tokenPermissions = [...clientPermissions, "replicate"] as const;

/** `cdc-hwm-update` is accepted for the sake of rqlite's credentials files. Nothing needs it. */
const permissions = [...tokenPermissions, "join", "join-read-only", "cdc-hwm-update"] as const;

export type Permission = (typeof permissions)[number];

export const dataPermissions: readonly Permission[] = ["execute", "query", "backup", "load", "optimize"];

/** Returns whether a permission is about the content of a database. */
export const isAboutData = (permission: Permission): boolean => dataPermissions.includes(permission);

/** An alias for `join-read-only`. */
const replicaName = "join-read-replica";

export const isPermission = (name: string): boolean =>
  name === replicaName || permissions.some((permission) => permission === name);

/** A user's permissions, by the names in the credentials file. Unknown names have no effect. */
export type Permissions = ReadonlySet<string>;

export const permissionsOf = (names: readonly string[]): Permissions =>
  new Set(names.map((name) => (name === replicaName ? "join-read-only" : name)));

export const hasPermission = (permissions: Permissions, permission: Permission): boolean =>
  permissions.has(permission) || permissions.has("all");

/** Returns the permissions in `kept` that `permissions` grants. */
export const narrowed = (permissions: Permissions, kept: readonly Permission[]): Permissions =>
  new Set(kept.filter((permission) => hasPermission(permissions, permission)));
