import { lacksAbility } from "../../peers/wire/mod.ts";
import type { NodeHost } from "../host/mod.ts";

const askMsMax = 2_000;

/**
 * Returns the refusal's text if a member lacks an ability, or null. One that doesn't answer is passed over, so that a failed node blocks
 * nothing. What depends on this must therefore do no harm on an older node.
 */
export async function outdatedMember(
  { cluster, network }: Pick<NodeHost, "cluster" | "network">,
  ability: string,
): Promise<string | null> {
  const others = cluster.configuration.members.filter(({ id }) => id !== cluster.id);
  const refusals = await Promise.all(
    others.map(async (member) => {
      const result = await network.call(member.address, "abilities", {}, { timeoutMs: askMsMax });
      return result.type === "answered" && !result.value.names.includes(ability) ? lacksAbility(member) : null;
    }),
  );
  return refusals.find((refusal) => refusal !== null) ?? null;
}
