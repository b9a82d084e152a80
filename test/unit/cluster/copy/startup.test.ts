import { expect, test } from "vitest";
import { createHasher, logIndex, Prng, term } from "../../../../src/core/base/mod.ts";
import { markDamaged, ReplicaRecord } from "../../../../src/core/cluster/copy/replica-record.ts";
import { planStart, prepareCopy } from "../../../../src/core/cluster/copy/startup.ts";
import { setAside } from "../../../../src/core/cluster/membership/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/mod.ts";
import { FileError, readText, replaceText } from "../../../../src/core/ports/mod.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";
import { configOf } from "../../../support/config-fixture.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

const config = configOf(["-node-id", "till", "-raft-non-voter"]);
const hasher = await createHasher();

/** Returns why the node refuses to start, or null. */
function start(files: FaultyFiles, flags = config): string | null {
  const identity = prepareCopy({ ...ports, files, hasher }, flags);
  return identity.ok ? null : identity.error;
}

/** Returns the disk of a node that entry 5 lists without a vote. */
function replicaDisk(commitIndex = 5): FaultyFiles {
  const files = new FaultyFiles();
  const identity = prepareCopy({ ...ports, files, hasher }, config);
  if (!identity.ok) throw new Error(identity.error);
  const { id } = identity.value;
  const cluster = new ClusterState(id, { members: [{ id, address: "till:1", voter: false }] });
  cluster.configurationIndex = logIndex(5);
  const node = { commitIndex: logIndex(commitIndex), commitTerm: term(1), lastIndex: logIndex(5) };
  new ReplicaRecord({ node, cluster, clusterId: "c" }, files, config, identity.value);
  replaceText(files, "/data/db.sqlite", "pages", "synced");
  return files;
}

test.for([
  ["nothing has happened", 1, 5, 9, false, false],
  ["its promotion is committed", 2, 6, 9, true, false],
  ["another change is not committed yet", 1, 10, 9, false, false],
  ["another change is committed", 1, 6, 9, false, true],
  ["another leader has committed", 2, 5, 9, false, true],
] as const)(
  "a pledge decides whether a restarted replica may give up its data when %s",
  ([_name, commitTerm, configurationIndex, commitIndex, voter, mayGiveUp]) => {
    const files = replicaDisk();
    const identity = prepareCopy({ ...ports, files, hasher }, config);
    if (!identity.ok) throw new Error(identity.error);
    const { id } = identity.value;
    const open = (commitTerm: number, index: number, voter: boolean): ReplicaRecord => {
      const cluster = new ClusterState(id, { members: [{ id, address: "till:1", voter }] });
      cluster.configurationIndex = logIndex(index);
      const node = { commitIndex: logIndex(commitIndex), commitTerm: term(commitTerm), lastIndex: logIndex(10) };
      return new ReplicaRecord({ node, cluster, clusterId: "c" }, files, config, identity.value);
    };
    expect(open(1, 5, false).pledge({ term: 1, configurationIndex: 5 })).toBe(true);
    expect(markDamaged(files, config)).toBe(false);
    expect(open(commitTerm, configurationIndex, voter).mayVote).toBe(!mayGiveUp);
    expect(markDamaged(files, config)).toBe(mayGiveUp);
  },
);

test("a pledge counts although a crash or an earlier release has left the replica record beside it", () => {
  const files = replicaDisk();
  replaceText(files, "/data/raft/pledge", "1 5", "synced");
  expect(markDamaged(files, config)).toBe(false);
});

const noMarks = { superseded: false, damaged: false, setAside: false, replacement: false };
const plain = { type: "start", damagedData: "none", discardsSuperseded: false, outdated: "none" };

test.for([
  [{}, true, plain],
  [{ superseded: true }, true, { ...plain, discardsSuperseded: true, outdated: "index" }],
  [{ replacement: true }, false, { ...plain, outdated: "cluster" }],
  [{ damaged: true }, false, { ...plain, damagedData: "set-aside" }],
  [{ damaged: true, replacement: true }, false, { ...plain, damagedData: "set-aside" }],
  [{ damaged: true, setAside: true }, false, { ...plain, damagedData: "delete" }],
  [{ setAside: true }, false, plain],
  [{ setAside: true, replacement: true }, false, { ...plain, outdated: "cluster" }],
  [{ damaged: true }, true, { type: "refuse", salvageFrom: "data-dir" }],
  [{ setAside: true }, true, { type: "refuse", salvageFrom: "set-aside" }],
] as const)("the plan for a start with the marks %o (wants a vote: %s)", ([marks, wantsVote, plan]) => {
  expect(planStart({ marks: { ...noMarks, ...marks }, wantsVote: () => wantsVote })).toEqual(plan);
});

test("a voter keeps its data until its demotion is committed", () => {
  expect(markDamaged(replicaDisk(4), config)).toBe(false);
  expect(markDamaged(replicaDisk(5), config)).toBe(true);
});

test.for([true, false])("peers.json may list a damaged replica only without a vote (non_voter: %s)", (isReplica) => {
  const files = replicaDisk();
  markDamaged(files, config);
  const peers = [
    { id: "hub", address: "hub:1" },
    { id: "till", address: "till:1", non_voter: isReplica },
  ];
  replaceText(files, "/data/raft/peers.json", JSON.stringify(peers), "synced");
  expect(start(files)).toEqual(isReplica ? null : expect.stringContaining("whose copy was damaged"));
  expect(files.exists("/data/db.sqlite")).toBe(!isReplica);
});

test("a repair takes along the data that a replica has set aside, so that erasures reach it", () => {
  const files = replicaDisk();
  markDamaged(files, config);
  start(files);
  setAside(files, "/data");
  expect(readText(files, "/data/damaged/db.sqlite")).toBeNull();
  expect(readText(files, "/data/damaged-1/db.sqlite")).toBe("pages");
});

test("setting data aside resumes after a power cut at any step", () => {
  for (let steps = 0, isCut = true; isCut; steps++) {
    const files = replicaDisk();
    markDamaged(files, config);
    let left = steps;
    files.onChange = () => {
      if (left-- <= 0) throw new FileError("EIO", "the power is cut");
    };
    try {
      start(files);
      isCut = false;
    } catch (error) {
      expect(error).toBeInstanceOf(FileError);
    }
    files.onChange = () => undefined;
    const rng = new Prng(steps);
    files.crash(() => rng.below(1000) / 1000);
    expect(start(files, configOf([]))).toContain("whose copy was damaged");
    expect(start(files)).toBeNull();
    expect(readText(files, "/data/db.sqlite")).toBeNull();
    expect(readText(files, "/data/damaged/raft/node.json")).toContain("till");
  }
});
