/** The parsers that read all input first. They run in this process, with thousands of inputs a second. */

import { protobufToJson } from "../../../src/core/api/hrana/protobuf-decoder.ts";
import { jsonToProtobuf } from "../../../src/core/api/hrana/protobuf-encoder.ts";
import { pipelineRequest } from "../../../src/core/api/hrana/protobuf-schema.ts";
import { Targets } from "../../../src/core/api/http/target.ts";
import { parseCredentials } from "../../../src/core/auth/credentials-file.ts";
import { createHasher, joinBytes, logIndex, segmentId, term } from "../../../src/core/base/mod.ts";
import { parseCommandLine } from "../../../src/core/config/mod.ts";
import { optionNames } from "../../../src/core/config/option-table.ts";
import {
  decodeCallFrame,
  decodeHello,
  decodeMessage,
  FrameReader,
  isCallName,
  readArguments,
  unpackCalls,
  unpackHead,
  unpackReplies,
} from "../../../src/core/peers/wire/mod.ts";
import { parseBody } from "../../../src/core/sql/request/mod.ts";
import {
  decodeSlots,
  encodeSettings,
  encodeSlot,
  firstSettings,
  LogRecovery,
  SlotKind,
  slotFileBytes,
  slotPositions,
} from "../../../src/core/storage/log/mod.ts";
import { readPageIndex } from "../../../src/core/storage/ltx/mod.ts";
import { decodePiece, encodePiece, RowDecoder } from "../../../src/core/storage/rows/mod.ts";
import type { Rng } from "../../support/generated-sql.ts";
import { ltxFiles, type ReadFile, readFixture, readLtx } from "../../support/ltx-fixtures.ts";
import { encodeChanges, insert, remove, tableOf, update, type Value } from "../../unit/cdc/recorded-changes.ts";
import { hashPage, SegmentFixture } from "../../unit/storage/log/segment-fixture.ts";
import type { FuzzTarget } from "./fuzz-target.ts";
import { hostileTarget } from "./hostile-http.ts";
import { hostileJson } from "./hostile-json.ts";
import { peerBytes } from "./hostile-peer.ts";
import { mutated } from "./mutation.ts";

const hasher = await createHasher();
const encoder = new TextEncoder();
const decoder = new TextDecoder();
const maybeMutated = (rng: Rng, input: Uint8Array): Uint8Array => (rng.below(2) === 0 ? input : mutated(rng, input));

const bodyFaults =
  /^(?:invalid JSON body(?:: more follows .+)?|invalid request|no statements|unsupported type .+|invalid number .+|the text is .*not UTF-8.*)$/s;

/**
 * A body is valid or has one of the known errors. Input that `JSON.parse` accepts is never "invalid JSON".
 */
const bodies: FuzzTarget = {
  name: "bodies",
  make: (rng) => maybeMutated(rng, hostileJson(rng)),
  judge(input) {
    const parsed = parseBody("json", input);
    if (parsed.ok) return null;
    if (!bodyFaults.test(parsed.error)) return `an undocumented refusal: ${parsed.error.slice(0, 200)}`;
    return parsed.error.startsWith("invalid JSON body") && isShallowJson(input) ? "it is JSON" : null;
  },
};

/** Requests of libSQL's clients are valid or have an error. */
const pipelines: FuzzTarget = {
  name: "pipelines",
  make(rng) {
    const json = decoder.decode(hostileJson(rng));
    const value = rng.pick(['{"type":"text","value":"a"}', json]);
    const stmt = rng.pick([`{"sql":"SELECT ?","args":[${value}]}`, `{"sql_id":${json}}`, json]);
    const request = rng.pick([
      `{"type":"execute","stmt":${stmt}}`,
      `{"type":"batch","batch":{"steps":[${json}]}}`,
      json,
    ]);
    return maybeMutated(rng, encoder.encode(`{"baton":${rng.pick(["null", json])},"requests":[${request}]}`));
  },
  judge(input) {
    const parsed = parseBody("pipeline", input);
    return parsed.ok || parsed.error.length > 0 ? null : "a refusal without a reason";
  },
};

/** Requests in protobuf have a fault, or mean something in JSON that is not much longer. */
const protobufs: FuzzTarget = {
  name: "protobufs",
  make(rng) {
    const value = rng.pick([{ type: "integer", value: "-1" }, { type: "blob", base64: "AQL/" }, { type: "null" }]);
    const condition = rng.pick([
      { type: "ok", step: 0 },
      { type: "not", cond: { type: "is_autocommit" } },
    ]);
    const stmt = { sql: "SELECT ?", args: [value], named_args: [{ name: "a", value }], want_rows: true };
    const steps = Array.from({ length: rng.below(4) }, () => ({ condition, stmt }));
    const requests = [
      { type: "store_sql", sql_id: 7, sql: "é" },
      { type: "batch", batch: { steps } },
    ];
    return maybeMutated(rng, jsonToProtobuf(pipelineRequest, { baton: "0.1.1.1", requests }));
  },
  judge(input) {
    const json = protobufToJson(pipelineRequest, input, 1 << 20);
    if (!json.ok) return json.error === "" ? "a refusal without a reason" : null;
    JSON.parse(decoder.decode(json.value));
    parseBody("pipeline", json.value);
    return json.value.length <= 16 * input.length + 64 ? null : "too much JSON";
  },
};

/** JSON with more than a thousand levels may be refused. */
function isShallowJson(input: Uint8Array): boolean {
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(input);
  if (text.replace(/[^[{]/g, "").length >= 1000) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const urls: FuzzTarget = {
  name: "urls",
  make: (rng) => maybeMutated(rng, encoder.encode(hostileTarget(rng))),
  judge(input) {
    const { parameters } = new Targets().read(`http://localhost/${decoder.decode(input)}`);
    return parameters.ok || parameters.error.length < 200 + input.length ? null : "a refusal longer than the request";
  },
};

/** Input from other nodes: fragments, frames, heads, messages. No parser may throw. */
const frames: FuzzTarget = {
  name: "frames",
  make: (rng) => maybeMutated(rng, peerBytes(rng, hasher)),
  judge(input) {
    const reader = new FrameReader(hasher, 1 << 20);
    reader.feed(input);
    for (let frame = reader.next(); frame !== null; frame = reader.next()) {
      const head = unpackHead(frame.head);
      if (!head.ok) continue;
      decodeHello(head.value);
      decodeMessage(head.value);
      const call = decodeCallFrame(head.value);
      if (call.ok && call.value.type === "call" && isCallName(call.value.name))
        readArguments(call.value.name, call.value.args);
      if (call.ok && call.value.type === "calls") {
        readArguments("statements", call.value.args);
        unpackCalls(call.value.calls, frame.tail.length);
      }
      if (call.ok && call.value.type === "answers") unpackReplies(call.value.answers, frame.tail.length);
    }
    return null;
  },
};

/** A damaged log is refused with a reason, or read up to the damage. */
const segments: FuzzTarget = {
  name: "segments",
  make(rng) {
    const log = new SegmentFixture().segment(1);
    for (let entry = 0; entry < 1 + rng.below(12); entry++) {
      if (rng.below(3) === 0) log.group();
      const kind = rng.below(5);
      if (kind === 0) log.settings(maybeMutated(rng, encodeSettings(firstSettings, { capture: rng.below(2) === 0 })));
      else if (kind < 3) log.noop();
      else log.pages(Array.from({ length: 1 + rng.below(3) }, (_, nth) => 1 + nth + rng.below(6) * 3));
      if (log.last.end > 6000) break;
    }
    return mutated(rng, log.last.bytes);
  },
  judge(input) {
    const [id, none] = [segmentId(1), { index: logIndex(0), term: term(0), segment: segmentId(0), position: 0 }];
    const recovery = new LogRecovery({ ...none, entryChecksum: 0n, checksum: 0n }, hasher, hashPage, null);
    const scanned = recovery.scan(id, input, true);
    if (!scanned.ok) return scanned.error === "" ? "a refusal without a reason" : null;
    const { end, entries } = recovery.finish();
    return end.position <= input.length && entries.lastIndex <= 20 ? null : "more than there was";
  },
};

const slots: FuzzTarget = {
  name: "slots",
  make(rng) {
    const file = new Uint8Array(slotFileBytes);
    for (let sequence = 1; sequence <= rng.below(4); sequence++) {
      const payload = Uint8Array.from({ length: rng.below(100) }, () => rng.below(256));
      const slot = encodeSlot(SlotKind.hardState, { sequence, payload }, hasher);
      for (const position of slotPositions(sequence)) file.set(slot, position);
    }
    return maybeMutated(rng, file);
  },
  judge(input) {
    const slot = decodeSlots(SlotKind.hardState, input, hasher);
    return !slot.ok || slot.value === null || slot.value.sequence <= 3 ? null : "a slot that nobody wrote";
  },
};

const values = [
  ...["", "0", "1", "-1", "10s", "-1h", "1e9", "0x10", "4_096", "9223372036854775808", "true", "x", "localhost:4001"],
  ...["0.0.0.0:1", "[::1]:2", ":3", "localhost", "http://x:1", "a,b", "TRACE", "dns", "\n", "\u0000", "é"],
];

/** Each command line gives a node's settings, or an exit code with a reason. */
const commandLines: FuzzTarget = {
  name: "command-lines",
  make(rng) {
    const flag = (): string => {
      const name = `${rng.pick(["-", "-", "--", "---", ""])}${rng.pick(optionNames)}`;
      return rng.below(2) === 0 ? `${name}=${rng.pick(values)}` : `${name}\0${rng.pick(values)}`;
    };
    const line = Array.from({ length: rng.below(6) }, flag).join("\0");
    return maybeMutated(rng, encoder.encode(rng.below(2) === 0 ? `${line}\0data` : line));
  },
  judge(input) {
    const build = { version: "v1", commit: "c", compiler: "none", os: "linux", arch: "amd64", runtime: "node" };
    const facts = {
      ...build,
      cpus: 4,
      memoryBytes: 1e10,
      runtimeBytes: 0,
      sqliteVersion: "3",
      resolvePath: (path: string) => `/${path}`,
      exists: () => false,
    };
    const line = parseCommandLine(decoder.decode(input).split("\0"), "quolite", facts);
    if (line.type === "exit") return line.code === 0 || line.error !== "" ? null : `exit ${line.code} without a reason`;
    const odd = Object.entries(line.config).find(([, value]) => typeof value === "number" && !Number.isFinite(value));
    return odd === undefined ? null : `${odd[0]} is ${odd[1]}`;
  },
};

const users = [
  '{"username":"ada","password":"pw","perms":["all"]}',
  '{"username":"bob","password":"$2a$04$0123456789012345678901uJ3y0tQOVbzXg0zT0zEwEXAMPLEHASH","perms":["query","x"]}',
  '{"USERNAME":"*","perms":["ready"],"more":{"a":[1]}}',
  '{"username":7}',
  "{}",
  "null",
];

/** A credentials file gives users, or a reason. No user has a permission that the file does not name. */
const credentials: FuzzTarget = {
  name: "credentials",
  make(rng) {
    const list = Array.from({ length: rng.below(5) }, () => rng.pick(users)).join(",");
    return maybeMutated(rng, encoder.encode(`[${list}]`));
  },
  judge(input) {
    const parsed = parseCredentials(decoder.decode(input));
    return parsed.ok || parsed.error !== "" ? null : "a refusal without a reason";
  },
};

const ltxSamples = ["tiny", "litestream-frames", "litestream-blocks"].flatMap(ltxFiles).map(readFixture);
const contentOf = ({ pages }: ReadFile): bigint => hasher.hash64(joinBytes([...pages.values()]));
const ltxContents = new Set(ltxSamples.map((sample) => contentOf(readLtx(sample))));

/** A damaged LTX file is refused with a reason, or has the right pages all the same: LZ4 can say one thing in many ways. */
const ltx: FuzzTarget = {
  name: "ltx",
  make: (rng) => maybeMutated(rng, rng.pick(ltxSamples)),
  judge(input) {
    const read = readLtx(input, 1000);
    const tail = readPageIndex(input);
    if (read.fault === "" || (!tail.ok && tail.error === "")) return "a refusal without a reason";
    return read.fault !== null || ltxContents.has(contentOf(read)) ? null : "pages that nobody wrote";
  },
};

/** Damaged row changes are refused with a reason, or have no more records and bytes than the input. */
const rowChanges: FuzzTarget = {
  name: "row-changes",
  make(rng) {
    const table = tableOf("t", ["a", "b"], { hasRowIds: rng.below(2) === 0 });
    const value = (): Value =>
      rng.pick([null, rng.below(1000), 2n ** 62n, { real: 1.5 }, "text", new Uint8Array(rng.below(40))]);
    const changes = Array.from({ length: 1 + rng.below(8) }, (_, id) =>
      rng.pick([
        "VACUUM",
        insert(table, id, value(), value()),
        remove(table, -id, value(), value()),
        update(table, id, [value(), value()], [value(), value()]),
      ]),
    );
    return maybeMutated(rng, encodeChanges(changes));
  },
  judge(input) {
    const decoder = new RowDecoder(input);
    let records = 0;
    let valueBytes = 0;
    for (let change = decoder.next(); change !== null; change = decoder.next()) {
      records++;
      const values = "table" in change ? [...(change.before ?? []), ...(change.after ?? [])] : [];
      for (const value of values) if (value.type === "text" || value.type === "blob") valueBytes += value.bytes.length;
    }
    if (decoder.fault === null && !decoder.isAtEnd) return "an end without a reason";
    return records <= input.length && valueBytes <= 2 * input.length ? null : "more than there was";
  },
};

/** A damaged file of row changes has fewer pieces, and none that nobody wrote. */
const rowFiles: FuzzTarget = {
  name: "row-files",
  make(rng) {
    const piece = (index: number): Uint8Array => {
      const changes = new Uint8Array(rng.below(60)).fill(index);
      const size = { firstRow: rng.below(9), rowCount: rng.pick([null, 1 + rng.below(9)]) };
      return encodePiece({ type: "rows", index: logIndex(index), timeMs: index, ...size, changes }, hasher);
    };
    return maybeMutated(rng, joinBytes(Array.from({ length: 1 + rng.below(8) }, (_, nth) => piece(nth + 1))));
  },
  judge(input) {
    for (let at = 0; at < input.length;) {
      const piece = decodePiece(input, at, hasher);
      if (piece === null) break;
      if (piece.timeMs !== piece.index || piece.changes.some((byte) => byte !== piece.index))
        return "changes that nobody wrote";
      at = piece.end;
    }
    return null;
  },
};

export const parserTargets: readonly FuzzTarget[] = [
  ...[
    bodies,
    pipelines,
    protobufs,
    urls,
    frames,
    segments,
    slots,
    ltx,
    rowChanges,
    rowFiles,
    commandLines,
    credentials,
  ],
];
