import { expect, test } from "vitest";
import { Targets } from "../../../../src/core/api/http/target.ts";

const read = (path: string) => new Targets().read(`http://h:1${path}`);

/** Some runtimes resolve `..` before, others don't. */
test.each([
  ["/db/execute/../query", "/db/execute/../query", "/db/execute"],
  ["//db/query", "//db/query", "//db/query"],
  ["/db%2Fquery", "/db/query", "/db/query"],
  ["/%64b/query?x", "/db/query", "/db/query"],
  ["/db/query+x", "/db/query+x", "/db/query"],
  ["/db/query#x?y", "/db/query", "/db/query"],
  ["/", "/", "/"],
  ["/?", "/", "/"],
  ["/%zz", "", "/%zz"],
  ["/%ff", "/\ufffd", "/\ufffd"],
])("the request target %s is decoded to the path '%s' and routed to %s", (raw, path, route) => {
  const target = read(raw);
  expect(target.path).toBe(path);
  expect(target.route).toBe(route);
});

test.each([
  ["/a", null],
  ["/a?", ""],
  ["/a?b=%20?c", "b=%20?c"],
  ["/a?b#c", "b"],
])("the raw query string of %s is preserved as %j", (raw, rawQuery) => {
  expect(read(raw).rawQuery).toBe(rawQuery);
});

// A pattern that backtracks would take hours.
test("a path with a million repetitions of /dev is parsed", () => {
  expect(read("/dev".repeat(1_000_000)).parameters).toMatchObject({ value: { database: null } });
});

test("an invalid percent-escape in the URL path is reported as a parameter error", () => {
  expect(read("/%zz").parameters).toEqual({ ok: false, error: 'invalid URL escape "%zz"' });
});

test("the URL cache keeps a frequently used short URL during a flood of others, and skips long URLs", () => {
  const targets = new Targets();
  const often = targets.read("http://h/db/query?q=1");
  expect(targets.read("http://h/db/query?q=1")).toBe(often);
  for (let i = 0; i < 5000; i++) {
    targets.read(`http://h/db/query?q=x${i}`);
    if (i % 100 === 0) expect(targets.read("http://h/db/query?q=1")).toBe(often);
  }
  const long = `http://h/db/query?q=${"x".repeat(600)}`;
  expect(targets.read(long)).not.toBe(targets.read(long));
});

test("a full URL cache holds on to no further URL until it starts afresh", () => {
  const targets = new Targets();
  for (let i = 0; i < 1_000; i++) targets.read(`http://h/db/query?q=${i}`);
  const isCached = (): boolean => {
    const first = targets.read("http://h/db/query?q=new");
    return targets.read("http://h/db/query?q=new") === first;
  };
  expect(isCached()).toBe(false);
  for (let reads = 0; reads < 20_000; reads++) isCached();
  expect(isCached()).toBe(true);
});

test("URLs that differ only in the database name are parsed once, and don't evict other cached URLs", () => {
  const targets = new Targets();
  // Each parse makes a new list.
  const parses = new Set();
  const plain = targets.read("http://h/db/query?q=1");
  for (let nth = 0; nth < 1_000; nth++) {
    const { parameters, rawQuery } = targets.read(`http://h/db/query?pretty&db=n${nth}&q=db=x`);
    expect(parameters.ok && [parameters.value.requestOptions.query.options.target.database, rawQuery]).toEqual([
      `n${nth}`,
      `pretty&db=n${nth}&q=db=x`,
    ]);
    const path = `/dev/n${nth}/v2/pipeline`;
    const libsql = targets.read(`http://h${path}`);
    expect(libsql).toMatchObject({ path, parameters: { value: { database: `n${nth}` } } });
    for (const each of [parameters, libsql.parameters]) parses.add(each.ok && each.value.unknownNames);
  }
  expect([parses.size, targets.read("http://h/db/query?q=1") === plain]).toEqual([2, true]);
});

test.each([
  ["/db/query?db=a&db=b", "a"],
  ["/db/query?d%62=%61&db=b", "a"],
  ["/db/query?xdb=a&q=db=b", null],
  ["/dev/a/v2/pipeline", "a"],
  ["/mounted/dev/a/v3-protobuf/cursor", "a"],
  ["/dev/status", null],
  ["/other/v2/pipeline", null],
  ["/dev/v2/pipeline", "refused"],
  ["/dev/A/v2/pipeline", "refused"],
  ["/dev/a/b/v2/pipeline", "refused"],
  ["/dev/a/v2/pipeline?db=b", "refused"],
])("the database selected by the URL %s is: %s", (path, name) => {
  const { parameters } = new Targets().read(`http://h${path}`);
  expect(parameters.ok ? parameters.value.database : "refused").toBe(name);
});
