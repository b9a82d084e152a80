/** cluster/settings: changes of the settings that all members share. */

export { areForeignKeysOn, ClusterForeignKeys } from "./cluster-foreign-keys.ts";
export { SharedSettings } from "./shared-settings.ts";
