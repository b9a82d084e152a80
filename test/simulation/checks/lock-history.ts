import { Violation } from "../harness/simulation.ts";

/** What a client knows about a lease that it was granted. Times are those of the simulation. */
export interface Tenure {
  readonly id: number;
  readonly holder: string;
  /** When the client first asked for the lease. */
  readonly askedMs: number;
  /** When the grant reached the client. */
  readonly grantedMs: number;
  /** Until when the client may rely on the lease: a TTL after it sent its last successful request, or until it sent a release. */
  heldUntilMs: number;
}

const describe = ({ holder, id, grantedMs, heldUntilMs }: Tenure): string =>
  `${holder} held lease ${id} from ${grantedMs.toFixed(1)} to ${heldUntilMs.toFixed(1)} ms`;

/** Throws a violation unless the tenures of one name follow each other, in the order of their IDs. */
export function judgeTenures(tenures: readonly Tenure[]): void {
  const sorted = tenures.toSorted((left, right) => left.id - right.id);
  for (const [at, lower] of sorted.entries()) {
    for (const higher of sorted.slice(at + 1)) {
      const violation = (property: string): Violation =>
        new Violation(property, `${describe(lower)}, and ${describe(higher)}`);
      if (higher.id === lower.id || higher.grantedMs < lower.askedMs) throw violation("fences only grow");
      if (higher.grantedMs < lower.heldUntilMs) throw violation("no two clients hold a lock at one time");
    }
  }
}
