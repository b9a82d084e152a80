import { expect, test } from "vitest";
import { configOf } from "../../support/config-fixture.ts";

const guestWith = (flags: string) => configOf(["-hub=wss://hub", "-hub-token=till.token", ...flags.split(" ")]);

test.for([
  ["https://hub.example.com", "wss://hub.example.com"],
  ["WSS://hub:8443/db/?site=7", "wss://hub:8443/db/?site=7"],
  ["http://localhost:4001/", "ws://localhost:4001/"],
  ["ws://[::1]:4001", "ws://[::1]:4001"],
  ["wss://a/x,y,https://b,wss://b", "wss://a/x,y wss://b"],
])("-hub %s dials %s", ([given, urls = ""]) => {
  expect(guestWith(`-hub=${given}`)).toMatchObject({
    voter: false,
    hub: { urls: urls.split(" "), tokenFile: "till.token", caFile: null },
  });
});

test.for([
  "-node-id=box -raft-addr=0.0.0.0:4002 -raft-adv-addr=box:4002 -http-addr=0.0.0.0:4001 -http-adv-addr=box:4001 -auth=users.json",
  "-http-addr=box:4001 -http-cert=a -http-key=b -http-ca-cert=c -http-verify-client",
  "-raft-non-voter -join=",
])("a guest accepts %s", (flags) => {
  expect(guestWith(flags).hub).not.toBeNull();
});

test.for([
  ["-hub=", "must be a URL"],
  ["-hub=wss://a,b", "must be a URL"],
  ["-hub=wss://a,ws://b", "so that the token is encrypted"],
  ["-hub=hub:4001", "must be a URL"],
  ["-hub=wss://ada:secret@hub", "without credentials"],
  ["-hub=wss://hub:65536", "must be a URL"],
  ["-hub=ws://hub", "so that the token is encrypted"],
  ["-hub=http://localhost.example.com", "so that the token is encrypted"],
  ["-hub=ws://localhost -hub-ca-cert=ca.pem", "-hub-ca-cert needs"],
  ["-hub-token=", "-hub needs -hub-token"],
  [`-hub-token=qlt_${"5e".repeat(16)}`, "the path of a file"],
  ["-join=hub:4002", "-join is for members"],
  ["-cluster-key=key", "-cluster-key is for members"],
  ["-outbox-visible -http-threads=2", "would not see pending writes"],
  ["-http-cert=auto", "give it a certificate"],
  ["-auth-jwt-key=key.pem", "need -auth"],
  ["-http-addr=box:4001", "or it needs -auth"],
] as const)("a guest refuses %s", ([flags, error]) => {
  expect(() => guestWith(flags)).toThrow(error);
});

test.for(["-hub-token", "-hub-ca-cert"])("%s needs -hub", (flag) => {
  expect(() => configOf([flag, "file"])).toThrow(`${flag} needs -hub`);
});
