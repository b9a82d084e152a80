import type { CallOptions, PeerNetwork } from "../../peers/transport/mod.ts";
import type { Ability } from "../../peers/wire/mod.ts";

/** Asks a node whether its release has an ability. An unreachable node counts as lacking it. */
export async function hasAbility(
  network: Pick<PeerNetwork, "call">,
  address: string,
  ability: Ability,
  options: CallOptions,
): Promise<boolean> {
  const result = await network.call(address, "abilities", {}, options);
  return result.type === "answered" && result.value.names.includes(ability);
}
