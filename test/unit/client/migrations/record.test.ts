import { expect, test } from "vitest";
import { hashOfTokens } from "../../../../src/core/client/migrations/record.ts";

test("the hash of a step never changes, because databases store it", () => {
  expect(hashOfTokens(`UPDATE "T" SET [a] = x'00' || 'Zürich', b = -1.5e3 WHERE c <> ?1`)).toMatchInlineSnapshot(
    `"e594bde8a000fab1"`,
  );
});

test("the hash ignores formatting and line endings, but not values", () => {
  const hash = hashOfTokens("INSERT INTO t VALUES('a\nb', 1)");
  expect(hashOfTokens("\ufeff-- seed\r\ninsert into T\r\n  values ( 'a\r\nb' , /* one */ 1 );\r\n")).toBe(hash);
  for (const values of ["'A\nb', 1", "'a b', 1", "'a\nb', 2", "1, 'a\nb'"])
    expect(hashOfTokens(`INSERT INTO t VALUES(${values})`)).not.toBe(hash);
});
