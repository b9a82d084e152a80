import { describe, expect, test } from "vitest";
import { createHasher, logIndex } from "../../../../src/core/base/mod.ts";
import { prepareCopy } from "../../../../src/core/cluster/copy/mod.ts";
import { type Identity, settlePeers } from "../../../../src/core/cluster/identity/identity.ts";
import type { Files } from "../../../../src/core/ports/mod.ts";
import { configOf } from "../../../support/config-fixture.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

function put(files: Files, path: string, text: string): void {
  files.makeDir("/data/raft");
  const file = files.open(path, "create");
  file.truncate(0);
  file.writeAt(new TextEncoder().encode(text), 0);
  file.close();
}

const hasher = await createHasher();
let lastByte = 0;
/** Returns different bytes each time. */
const entropy = { fill: (into: Uint8Array) => into.fill(++lastByte) };
const open = (files: Files, ...flags: string[]) => prepareCopy({ files, entropy, hasher }, configOf(flags));

function opened(files: Files, ...flags: string[]): Identity {
  const identity = open(files, ...flags);
  if (!identity.ok) throw new Error(identity.error);
  return identity.value;
}

const members = (files: Files, ...flags: string[]) =>
  opened(files, ...flags).configuration.members.map(({ id, address }) => `${id}@${address}`);

const firstFormat = (id: string) =>
  JSON.stringify({ version: 1, id, members: [{ id, address: "localhost:4002", non_voter: false }] });

describe("a data directory's identity", () => {
  test("a data directory keeps the node ID of its first start, and rejects another -node-id", () => {
    const files = new FaultyFiles();
    const first = opened(files, "-node-id", "n1");
    expect(first).toMatchObject({ id: "n1", nonce: expect.stringMatching(/^[0-9a-f]{16}$/), clusterId: null });
    expect(first).toMatchObject({ configuration: { members: [] }, forced: null, isNew: true, notices: [] });
    expect(opened(files, "-node-id", "n1", "-raft-addr", "localhost:5002")).toEqual({ ...first, isNew: false });
    expect(open(files, "-node-id", "n2")).toEqual({
      ok: false,
      error: "node ID is n2, but this data directory belongs to node n1: use -node-id n1",
    });
    expect(opened(new FaultyFiles(), "-node-id", "n1").nonce).not.toBe(first.nonce);
  });

  test("a node ID that was derived from the Raft address survives a change of that address", () => {
    const files = new FaultyFiles();
    opened(files);
    expect(opened(files, "-raft-addr", "localhost:5002")).toMatchObject({
      id: "localhost:4002",
      notices: ["this data directory belongs to node localhost:4002, which keeps that ID"],
    });
  });

  test("a node whose data is replaced forgets its cluster for good, and keeps its own IDs", () => {
    const files = new FaultyFiles();
    put(files, "/data/raft/node.json", firstFormat("n1"));
    const { id, nonce } = opened(files);
    put(files, "/data/replacement", "");
    opened(files);
    files.remove("/data/replacement");
    expect(opened(files)).toMatchObject({ id, nonce, clusterId: null, configuration: { members: [] } });
  });

  test("a version 1 node.json keeps its membership, and gains a data directory ID", () => {
    const files = new FaultyFiles();
    put(files, "/data/raft/node.json", firstFormat("n1"));
    const first = opened(files, "-node-id", "n1", "-raft-addr", "localhost:5002");
    expect(first).toMatchObject({ isNew: false, clusterId: first.nonce, forced: null });
    expect(first.configuration.members).toEqual([{ id: "n1", address: "localhost:5002", voter: true }]);
    expect(opened(files, "-node-id", "n1", "-raft-addr", "localhost:5002")).toEqual(first);
  });

  test.each(["{", "null", `{"version":2}`, `{"version":"2","id":"n1"}`, `{"version":2,"id":""}`])(
    "the corrupt node.json %s is rejected",
    (text) => {
      const files = new FaultyFiles();
      put(files, "/data/raft/node.json", text);
      expect(open(files)).toMatchObject({ ok: false, error: expect.stringContaining("damaged") });
    },
  );

  test("a node.json in a newer format is rejected", () => {
    const files = new FaultyFiles();
    put(files, "/data/raft/node.json", `{"version":3,"id":"n1","members":[]}`);
    expect(open(files)).toMatchObject({ ok: false, error: expect.stringContaining("newer format (3)") });
  });
});

describe("peers.json", () => {
  const peers = "/data/raft/peers.json";

  test("peers.json overrides the membership once, and is then renamed to peers.info", () => {
    const files = new FaultyFiles();
    const { nonce } = opened(files, "-node-id", "n1");
    put(
      files,
      peers,
      `[{"id":"n2","address":"n2:4002","non_voter":true},{"id":"n1","address":"other.name:4002","non_voter":false}]`,
    );
    const forced = opened(files, "-node-id", "n1");
    expect(forced).toMatchObject({ nonce, configuration: forced.forced, notices: [expect.stringContaining("set")] });
    expect(forced.forced?.members).toEqual([
      { id: "n1", address: "other.name:4002", voter: true },
      { id: "n2", address: "n2:4002", voter: false },
    ]);
    expect(forced.clusterId).toMatch(/^[0-9a-f]{16}$/);
    expect(opened(files, "-node-id", "n1")).toEqual(forced);
    settlePeers(files, configOf(["-node-id", "n1"]), forced, logIndex(7));
    expect(files.list("/data/raft")).toEqual(["node.json", "peers.info"]);
    expect(opened(files, "-node-id", "n1")).toEqual({
      ...forced,
      configurationIndex: 7,
      forced: null,
      notices: [],
    });
  });

  test("peers.json gives every node the same new cluster ID, regardless of the order of its entries", () => {
    const rows = [`{"id":"n1","address":"n1:4002"}`, `{"id":"n2","address":"n2:4002"}`];
    const ids = [rows, [...rows].reverse()].map((list, place) => {
      const files = new FaultyFiles();
      put(files, peers, `[${list}]`);
      return opened(files, "-node-id", `n${place + 1}`).clusterId;
    });
    expect(ids[0]).toBe(ids[1]);
  });

  test("a peers.json that lists only this node may have its old address", () => {
    const files = new FaultyFiles();
    put(files, peers, `[{"id":"n1","address":"old.host:4002","non_voter":false}]`);
    expect(members(files, "-node-id", "n1")).toEqual(["n1@localhost:4002"]);
  });

  test("keys in peers.json are case-insensitive", () => {
    const files = new FaultyFiles();
    put(files, peers, `[{"ID":"n1","Address":"n1:4002"},{"Id":"r1","ADDRESS":"r1:4002","Non_Voter":true}]`);
    expect(opened(files, "-node-id", "n1").forced?.members).toEqual([
      { id: "n1", address: "n1:4002", voter: true },
      { id: "r1", address: "r1:4002", voter: false },
    ]);
  });

  test.each([
    ["[\n{]", "failed to read peers file: JSON syntax error in line 2, column 2"],
    ["{}", "failed to read peers file: not a JSON array of nodes"],
    [
      `[{"id":"n2","address":"a:1"}]`,
      "/data/raft/peers.json does not name this node, n1: add it if it belongs to the cluster, else start it with an empty data directory and -join",
    ],
    ["[1]", "failed to read peers file: a node is not a JSON object"],
    [`[{"id":"","address":"a:1"}]`, "failed to read peers file: empty ID in configuration"],
    [`[{"id":"n1","address":""}]`, "failed to read peers file: empty address in configuration"],
    [
      `[{"id":"n1","address":"a:1"},{"id":"n1","address":"b:1"}]`,
      "failed to read peers file: found duplicate ID in configuration: n1",
    ],
    [
      `[{"id":"n1","address":"a:1"},{"id":"n2","address":"a:1"}]`,
      "failed to read peers file: found duplicate address in configuration: a:1",
    ],
    [
      `[{"id":"n1","address":"a:1","non_voter":true}]`,
      "failed to read peers file: need at least one voter in configuration: {[]}",
    ],
    [`[{"id":"n1","address":"http://a:1"}]`, "failed to recover node: protocol specified in address: http://a:1"],
    [`[{"id":"n1","address":"a"}]`, "failed to recover node: address a: missing port in address"],
  ])("the invalid peers.json %j is rejected and left in place", (text, error) => {
    const files = new FaultyFiles();
    put(files, peers, text);
    expect(open(files, "-node-id", "n1")).toEqual({ ok: false, error });
    expect(files.exists(peers)).toBe(true);
  });
});

test("a node ID, address or peers.json that overflows the member list is refused, and isn't remembered", () => {
  const files = new FaultyFiles();
  const refused = { ok: false, error: expect.stringContaining("is limited to 3584") };
  const long = "é".repeat(1_800);
  expect(open(files, "-node-id", long)).toEqual(refused);
  expect(open(files, "-node-id", "n1", "-raft-adv-addr", `${long}:1`)).toEqual(refused);
  opened(files, "-node-id", "n1");
  const peers = Array.from({ length: 200 }, (_, nth) => ({ id: `n${nth}`, address: `n${nth}:4002` }));
  put(files, "/data/raft/peers.json", JSON.stringify(peers));
  expect(open(files, "-node-id", "n1")).toEqual(refused);
  files.remove("/data/raft/peers.json");
  expect(members(files, "-node-id", "n1")).toEqual([]);
});
