import { computed } from "@preact/signals";
import { may, mayFully, session } from "../client/session.ts";

const all = [
  { name: "Data", hint: "rows of tables", link: "#data", permissions: ["query"] },
  { name: "Query", hint: "write SQL", link: "#query", permissions: ["query"] },
  { name: "Changes", hint: "every commit", link: "#changes", permissions: ["query"] },
  { name: "Activity", hint: "slow statements", link: "#activity", permissions: ["all"] },
  { name: "Cluster", hint: "nodes, backups and space", link: "#cluster", permissions: ["status", "backup", "load"] },
  { name: "Tokens", hint: "access for clients", link: "#tokens", permissions: ["all"] },
  { name: "Rejections", hint: "writes of guests that have failed", link: "#rejections", permissions: ["query"] },
] as const;

const needFullRights = ["#changes", "#rejections"];
const needClusterKey = ["#tokens", "#rejections"];

/** The views of the console for which the user has a permission. */
export const views = computed(() =>
  all.filter(
    ({ link, permissions }) =>
      permissions.some(may) &&
      (!needFullRights.includes(link) || mayFully("query")) &&
      (!needClusterKey.includes(link) || session.value?.methods.includes("token")),
  ),
);
