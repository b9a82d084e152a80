import type { VNode } from "preact";
import { isUp, type Member } from "../state/cluster.ts";

export const MemberDot = ({ member }: { readonly member: Member }): VNode => (
  <i
    class={isUp(member) ? "dot" : member.role === "unknown" ? "dot idle" : "dot dead"}
    title={`${member.id}: ${member.role}`}
  />
);
