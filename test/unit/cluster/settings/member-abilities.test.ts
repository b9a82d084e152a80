import { expect, test } from "vitest";
import { outdatedMember } from "../../../../src/core/cluster/settings/mod.ts";

const results: Readonly<Record<string, object>> = {
  new: { type: "answered", value: { names: ["wanted"] } },
  old: { type: "answered", value: { names: [] } },
  down: { type: "unsent" },
};

function refusalWith(...ids: readonly string[]): Promise<string | null> {
  const members = ["self", ...ids].map((id) => ({ id, address: id }));
  const network = { call: async (address: string) => results[address] };
  return outdatedMember({ cluster: { id: "self", configuration: { members } }, network } as never, "wanted");
}

test("a member that lacks the ability is named, but one that is down blocks nothing", async () => {
  expect(await refusalWith("new", "down")).toBeNull();
  expect(await refusalWith("new", "down", "old")).toMatch(/^node old .* upgrade it first$/);
});
