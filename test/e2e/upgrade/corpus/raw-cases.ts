/** HTTP requests byte by byte: those that `scripts/check/record-clients.ts` has recorded, and rarer forms. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { corpusDir } from "./answers.ts";

const host = "Host: localhost:{PORT}\r\n";
const select = (headers: string, sql = "SELECT+1"): string => `GET /db/query?q=${sql} HTTP/1.1\r\n${headers}\r\n`;

function posted(path: string, sql: string, headers = ""): string {
  const body = JSON.stringify([sql]);
  return `POST ${path} HTTP/1.1\r\n${host}${headers}Content-Length: ${body.length}\r\n\r\n${body}`;
}

const hosts = [
  "myhost.lan:4001",
  "db.example.com",
  "[::1]:4001",
  "[0:0:0:0:0:0:0:1]:4001",
  "LOCALHOST",
  "my_service:4001",
  "localhost.",
];

/** Returns the requests by name. Each character is one byte. */
export const rawCases = (): Readonly<Record<string, string>> => ({
  "a table for the pipelined writes": posted("/db/execute", "CREATE TABLE t(x)"),
  ...JSON.parse(readFileSync(join(corpusDir, "client-requests.json"), "utf8")),
  "UTF-8 in the URL": select(host, "SELECT+'K\xc3\xb6ln'"),
  "signs in the URL that are not escaped": select(host, "SELECT+'\"{|}^[`]<>\\'"),
  "an empty Expect": posted("/db/query", "SELECT 1", "Expect:\r\n"),
  "a repeated Content-Length": posted("/db/query", "SELECT 1", "Content-Length: 12\r\n"),
  "two different Content-Lengths": posted("/db/query", "SELECT 1", "Content-Length: 13\r\n"),
  "a header without a colon": select(`${host}nonsense\r\n`),
  "no Host": select(""),
  "no Host in HTTP/1.0": "GET /db/query?q=SELECT+1 HTTP/1.0\r\n\r\n",
  "an absolute URL": `GET http://localhost:{PORT}/db/query?q=SELECT+1 HTTP/1.1\r\n${host}\r\n`,
  "a long URL": select(host, `SELECT+length('${"x".repeat(12_000)}')`),
  "a long cookie": select(`${host}Cookie: a=${"x".repeat(12_000)}\r\n`),
  "chunks with an extension and a trailer": `POST /db/query HTTP/1.1\r\n${host}Transfer-Encoding: chunked\r\n\r\n5;a=b\r\n["SEL\r\n7\r\nECT 1"]\r\n0\r\nX-Sum: 1\r\n\r\n`,
  ...Object.fromEntries(hosts.map((name) => [`Host: ${name}`, select(`Host: ${name}\r\n`)])),
  "a browser with a foreign Host": select(
    "Host: db.example.com:{PORT}\r\nUser-Agent: Mozilla/5.0\r\nAccept-Language: en\r\nAccept-Encoding: gzip, deflate\r\n",
  ),
  "pipelined reads": select(host).repeat(3),
  "pipelined writes": [1, 2, 3].map((value) => posted("/db/execute", `INSERT INTO t VALUES(${value})`)).join(""),
  "the rows of the pipelined writes": select(host, "SELECT+x+FROM+t"),
});
