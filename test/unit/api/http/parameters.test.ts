import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Parameters, parseParameters } from "../../../../src/core/api/http/parameters.ts";
import { parseQueryString } from "../../../../src/core/api/http/query-string.ts";
import { optionsOf } from "../../../../src/core/sql/results/mod.ts";
import { anyCharacter } from "../../../support/characters.ts";

function parsed(query: string): Parameters {
  const parameters = parseParameters(query);
  if (!parameters.ok) throw new Error(parameters.error);
  return parameters.value;
}

function fault(query: string): string | null {
  const parameters = parseParameters(query);
  return parameters.ok ? null : parameters.error;
}

describe("query string parsing", () => {
  test.each([
    ["", {}],
    ["a", { a: "" }],
    ["a=", { a: "" }],
    ["a=1&a=2", { a: "1" }],
    ["a&a=2", { a: "" }],
    ["&&a=1&", { a: "1" }],
    ["a=b=c", { a: "b=c" }],
    ["=x", { "": "x" }],
    ["a+b=c+d", { "a b": "c d" }],
    ["%61=%2B%26%3D%3b", { a: "+&=;" }],
    ["a=%e2%82%ac", { a: "€" }],
    ["a=€", { a: "€" }],
    ["a=%ff", { a: "\ufffd" }],
    ["a=%EF%BB%BFx", { a: "\ufeffx" }],
    ["Pretty=1", { Pretty: "1" }],
    ["__proto__=1", { ["__proto__"]: "1" }],
  ])("the query string '%s' is parsed as in Go", (query, expected) => {
    const result = parseQueryString(query);
    expect(result.ok && Object.fromEntries(result.value.values)).toEqual(expected);
  });

  test.each([
    [";", "invalid semicolon separator in query"],
    ["a=1;b=2", "invalid semicolon separator in query"],
    ["a=%ZZ&b=;", "invalid semicolon separator in query"],
    ["a=%ZZ", 'invalid URL escape "%ZZ"'],
    ["a=x%2", 'invalid URL escape "%2"'],
    ["a=%&b=1", 'invalid URL escape "%"'],
    ["%4=1", 'invalid URL escape "%4"'],
    ["a=%zz&b=%yy", 'invalid URL escape "%zz"'],
    ["a=1&a=%q0rest", 'invalid URL escape "%q0"'],
  ])("the malformed query string '%s' is rejected with Go's error message", (query, message) => {
    expect(fault(query)).toBe(message);
  });

  test("the query string parser decodes percent-encoded parameters, and keeps the first value of each name", async () => {
    const text = fc.string({ unit: anyCharacter, maxLength: 8 });
    await fc.assert(
      fc.property(fc.array(fc.tuple(text, text), { maxLength: 6 }), fc.boolean(), (pairs, form) => {
        const encode = (part: string): string =>
          form ? encodeURIComponent(part).replaceAll("%20", "+") : encodeURIComponent(part);
        const result = parseQueryString(pairs.map(([name, value]) => `${encode(name)}=${encode(value)}`).join("&"));
        const first = new Map([...pairs].reverse());
        expect(result).toEqual({ ok: true, value: expect.objectContaining({ values: expect.any(Map) }) });
        if (result.ok) expect(new Map(result.value.values)).toEqual(first);
      }),
    );
  });

  test("the query string parser rejects exactly the strings with a semicolon or an invalid escape", async () => {
    await fc.assert(
      fc.property(fc.stringMatching(/^[a-c=&;%+0-9A-F]{0,24}$/), (query) => {
        const result = parseQueryString(query);
        if (!result.ok) {
          expect(result.error).toMatch(/^invalid semicolon separator in query$|^invalid URL escape "%[^"]{0,2}"$/);
          expect(/;|%(?![0-9A-F]{2})/i.test(query)).toBe(true);
        } else {
          expect(/;|%(?![0-9A-F]{2})/i.test(query)).toBe(false);
        }
      }),
    );
  });

  test("the URL parameter q keeps its raw bytes even if they are not UTF-8", () => {
    expect([...(parsed("q=%ff%00+%41").q ?? [])]).toEqual([0xff, 0, 0x20, 0x41]);
    expect(parsed("q=a&q=b").q).toEqual(new TextEncoder().encode("a"));
    expect(parsed("Q=a").q).toBeNull();
  });
});

describe("URL parameter validation, in the same order as rqlite", () => {
  test.each([
    ["freshness_strict&timeout=x", "freshness_strict requires freshness"],
    ["timeout=x&freshness=x&db_timeout=x&linearizable_timeout=x", "timeout is not a valid duration"],
    ["linearizable_timeout=x&db_timeout=x&freshness=x", "freshness is not a valid duration"],
    ["linearizable_timeout=x&db_timeout=x", "db_timeout is not a valid duration"],
    ["linearizable_timeout=x&retries=x", "linearizable_timeout is not a valid duration"],
    ["trailing_logs=x&retries=x", "retries is not a valid integer"],
    ["trailing_logs=x&q=", "trailing_logs is not a valid integer"],
    ["q=", "query parameter not set"],
    ["q", "query parameter not set"],
    ["q=&level=x", "query parameter not set"],
    ["level=sharp", "level must be none, weak, linearizable, strong or auto"],
    ["freshness_strict&freshness=x", "freshness is not a valid duration"],
  ])("the query string '%s' fails validation with: %s", (query, message) => {
    expect(fault(query)).toBe(message);
  });

  test.each(["", "5", "0.0", "1d", "1 s", "1S", "+", "s", "9223372036854775808ns", "1h1", "0x1s"])(
    "the URL parameter timeout rejects %j as an invalid duration",
    (text) => {
      expect(fault(`timeout=${encodeURIComponent(text)}`)).toBe("timeout is not a valid duration");
    },
  );
  test.each([
    ["0", 0],
    ["-0", 0],
    ["1h30m", 5_400_000],
    [".5s", 500],
    ["1.s", 1000],
    ["-1s", -1000],
    ["1us", 0.001],
    ["1%C2%B5s", 0.001],
    ["1%CE%BCs", 0.001],
  ])("timeout=%s is parsed as %d ms", (text, ms) => {
    expect(parsed(`timeout=${text}`).timeoutMs).toBeCloseTo(ms, 9);
  });

  test.each(["", "1.5", "0x10", "1_0", "abc", " 1", "9223372036854775808", "-9223372036854775809", "--1"])(
    "the URL parameter retries rejects %j as an invalid integer",
    (text) => {
      expect(fault(`retries=${encodeURIComponent(text)}`)).toBe("retries is not a valid integer");
    },
  );
  test.each([
    ["0", 0],
    ["010", 10],
    ["%2B7", 7],
    ["-7", -7],
    ["0000000000000000000000007", 7],
    ["9223372036854775807", 2 ** 63],
    ["-9223372036854775808", -(2 ** 63)],
  ])("retries=%s is parsed as the integer %d", (text, value) => {
    expect(parsed(`retries=${text}`).retries).toBe(value);
  });
});

describe("URL parameter values", () => {
  test("an empty query string gives every URL parameter its default", () => {
    const { requestOptions, ...rest } = parsed("");
    expect(rest).toEqual({
      baton: null,
      compress: false,
      database: null,
      format: "binary",
      key: "",
      liftsTimeout: false,
      mode: "deferred",
      namesDefault: false,
      noleader: false,
      nonvoters: false,
      guests: false,
      pragmas: [],
      pretty: false,
      q: null,
      queue: false,
      readLevel: "linearizable",
      redirect: false,
      retries: 0,
      rowFormat: null,
      sync: false,
      tables: [],
      timeoutMs: 30_000,
      timings: false,
      transferTimeoutMs: 600_000,
      unknownNames: [],
      vacuum: false,
      nodesAsArray: false,
      wait: false,
    });
    const options = {
      transaction: false,
      output: {
        associative: false,
        blobArray: false,
        qualifyColumns: false,
        exact: false,
        rowsMax: 0,
        valueBytesMax: 0,
        pretty: false,
        timings: false,
        raftIndex: false,
      },
      target: { isConfined: false, isStrict: false },
      limits: { dbTimeoutMs: 0 },
      once: {},
      local: { protobufRows: false },
    };
    const shared = {
      level: "linearizable",
      mayUseLeader: true,
      linearizableTimeoutMs: 10_000,
      freshnessMs: 0,
      freshnessStrict: false,
      timeoutMs: 30_000,
      redirect: false,
    };
    for (const endpoint of ["execute", "query", "request"] as const)
      expect(requestOptions[endpoint]).toEqual({ ...shared, options });
    expect(requestOptions.load).toEqual({ ...shared, timeoutMs: 600_000, options });
  });

  test("a boolean URL parameter of rqlite is on whenever it is present, whatever its value", () => {
    for (const value of ["", "=", "=false", "=0", "=no"]) {
      const { pretty, timings, redirect, compress, vacuum } = parsed(
        ["pretty", "timings", "redirect", "compress", "vacuum"].map((name) => name + value).join("&"),
      );
      expect([pretty, timings, redirect, compress, vacuum]).toEqual([true, true, true, true, true]);
    }
    expect(parsed("Pretty").pretty).toBe(false);
  });

  test.each(["rows_max=0", "rows_max", "value_max=-1", "value_max=1k", "rows_max=50000001"])(
    "the URL parameter %s is rejected as out of range",
    (query) => {
      const error = `${query.split("=")[0]} must be a number from 1 to 50000000`;
      expect(parseParameters(query)).toEqual({ ok: false, error });
    },
  );

  test("each SQL endpoint receives only the URL options that apply to it", () => {
    const { requestOptions } = parsed(
      "transaction&associative&blob_array&qualify_columns&pretty&timings&raft_index&db_timeout=2s" +
        "&exact&rows_max=7&value_max=8" +
        "&linearizable_timeout=3s&timeout=4s&retries=5&redirect&level=none&freshness=6s&freshness_strict",
    );
    const all = {
      transaction: true,
      associative: true,
      blobArray: true,
      qualifyColumns: true,
      exact: true,
      rowsMax: 7,
      valueBytesMax: 8,
      pretty: true,
      timings: true,
      raftIndex: true,
      dbTimeoutMs: 2000,
    };
    expect(requestOptions.query.options).toEqual(optionsOf(all));
    expect(requestOptions.request.options).toEqual(optionsOf(all));
    expect(requestOptions.execute.options).toEqual(optionsOf({ ...all, qualifyColumns: false }));
    expect(requestOptions.load.options).toEqual(
      optionsOf({
        transaction: false,
        associative: false,
        blobArray: false,
        qualifyColumns: false,
        exact: true,
        rowsMax: 7,
        valueBytesMax: 8,
        pretty: true,
        timings: true,
        raftIndex: false,
        dbTimeoutMs: 0,
      }),
    );
    expect(requestOptions.query.linearizableTimeoutMs).toBe(3000);
    expect(requestOptions.request.linearizableTimeoutMs).toBe(3000);
    expect(requestOptions.execute).toMatchObject({
      timeoutMs: 4000,
      redirect: true,
      level: "none",
      freshnessMs: 6000,
      freshnessStrict: true,
    });
  });

  test.each([
    ["linearizable_timeout=0", 1000],
    ["linearizable_timeout=-1s", -1000],
  ])("the URL parameter %s gives queries a linearizable read timeout of %d ms", (query, linearizableTimeoutMs) => {
    expect(parsed(query).requestOptions.query.linearizableTimeoutMs).toBe(linearizableTimeoutMs);
  });
  test("a negative db_timeout disables the SQL timeout", () => {
    expect(parsed("db_timeout=-1s").requestOptions.query.options.limits.dbTimeoutMs).toBe(0);
  });
  test.each([
    ["none", "none"],
    ["STRONG", "strong"],
    ["Auto", "auto"],
    ["linearizable", "linearizable"],
    ["weak", "weak"],
    ["", "linearizable"],
  ])("level=%s selects the read consistency level %s", (text, level) => {
    expect(parsed(`level=${text}`).requestOptions.query.level).toBe(level);
  });
  test.each([
    ["sql", "sql"],
    ["SQL", "sql"],
    ["Delete", "delete"],
    ["binary", "binary"],
    ["", "binary"],
    ["other", "binary"],
  ])("fmt=%s selects the backup format %s", (text, format) => {
    expect(parsed(`fmt=${text}`).format).toBe(format);
  });
  test.each([
    ["tables=", []],
    ["tables=a", ["a"]],
    ["tables=+a+,,%20b,", ["a", "b"]],
    ["tables=,", []],
  ])("the URL parameter %s is parsed as the table list %j", (query, tables) => {
    expect(parsed(query).tables).toEqual(tables);
  });
  test.each([
    ["ver=2", true],
    ["ver=1", false],
    ["ver", false],
    ["ver=02", false],
  ])("the URL parameter %s makes /nodes return an array: %s", (query, nodesAsArray) => {
    expect(parsed(query).nodesAsArray).toBe(nodesAsArray);
  });
  test("the URL parameter parser collects the names that it doesn't recognize", () => {
    expect(parsed("pretty&tranaction&noparse&_=17").unknownNames).toEqual(["tranaction", "_"]);
  });
  test("parsed URL parameters are frozen, because requests share them", () => {
    const parameters = parsed("tables=a");
    expect(Object.isFrozen(parameters)).toBe(true);
    expect(Object.isFrozen(parameters.tables)).toBe(true);
    for (const requestOptions of Object.values(parameters.requestOptions)) {
      expect(Object.isFrozen(requestOptions)).toBe(true);
      expect([requestOptions.options, ...Object.values(requestOptions.options)].every(Object.isFrozen)).toBe(true);
    }
  });
});
