/** cluster/settings: changes of the settings that all members share. */

export { areForeignKeysOn, ClusterForeignKeys } from "./cluster-foreign-keys.ts";
export { outdatedMember } from "./member-abilities.ts";
export { SharedSettings } from "./shared-settings.ts";
