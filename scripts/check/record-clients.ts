/**
 * Records the bytes that real clients and proxies send, for the corpus (`test/e2e/upgrade/corpus/raw-cases.ts`).
 * `node scripts/check/record-clients.ts` needs curl, go, java, python3, nginx and haproxy on the PATH.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { corpusDir } from "../../test/e2e/upgrade/corpus/answers.ts";
import { freePort } from "../../test/support/free-port.ts";

const dir = mkdtempSync(join(tmpdir(), "quolite-clients-"));
const [port, proxyPort] = [await freePort(), await freePort()];
const url = `http://localhost:${port}`;
const read = "/db/query?q=SELECT+'Köln'";
const body = JSON.stringify(["SELECT 'Köln'"]);
const requests: Record<string, string> = {};
let client = "";

function isComplete(request: string): boolean {
  const headEnd = request.indexOf("\r\n\r\n");
  if (/^transfer-encoding: chunked/im.test(request)) return request.endsWith("\r\n0\r\n\r\n");
  return headEnd >= 0 && request.length >= headEnd + 4 + Number(/^content-length: (\d+)/im.exec(request)?.[1] ?? 0);
}

const recorder = createServer((socket) => {
  let request = "";
  socket.setEncoding("latin1").on("error", () => socket.destroy());
  socket.on("data", (text: string) => {
    request += text;
    if (!isComplete(request)) return;
    const name = `${client}: ${/^\w+ [^? ]+/.exec(request)?.[0]}${/chunked/i.test(request) ? " in chunks" : ""}`;
    requests[name] ??= request.replaceAll(`:${port}`, ":{PORT}").replaceAll(`:${proxyPort}`, ":8080");
    socket.end("HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
  });
}).listen(port, "127.0.0.1");

function file(name: string, text: string): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

async function record(name: string, program: string, ...args: readonly string[]): Promise<void> {
  client = name;
  await promisify(execFile)(program, args, { env: { ...process.env, no_proxy: "*", LC_ALL: "C.UTF-8" } });
}

async function recordProxy(name: string, program: string, ...args: readonly string[]): Promise<void> {
  client = name;
  const proxy = spawn(program, args, { stdio: "inherit" });
  const curl = ["--retry-connrefused", "--retry", "10", "-H", "Host: db.example.com"];
  try {
    await record(name, "curl", ...curl, `http://127.0.0.1:${proxyPort}${encodeURI(read)}`);
    await record(name, "curl", ...curl, `http://127.0.0.1:${proxyPort}/db/query`, "--json", body);
  } finally {
    proxy.kill();
    await once(proxy, "close");
  }
}

const go = `package main
import ("io"; "net/http"; "os"; "strings")
func main() {
  http.Get(os.Args[1] + os.Args[2])
  http.Post(os.Args[1] + "/db/query", "application/json", strings.NewReader(os.Args[3]))
  http.Post(os.Args[1] + "/db/query", "application/json", io.MultiReader(strings.NewReader(os.Args[3])))
}`;

const java = `import java.net.*; import java.net.http.*;
class Client { public static void main(String[] a) throws Exception {
  var client = HttpClient.newHttpClient();
  var discard = HttpResponse.BodyHandlers.discarding();
  client.send(HttpRequest.newBuilder(URI.create(a[0] + a[1])).build(), discard);
  client.send(HttpRequest.newBuilder(URI.create(a[0] + "/db/query")).POST(HttpRequest.BodyPublishers.ofString(a[2])).build(), discard);
  new URL(a[0] + a[1].replace("query", "query/")).openStream().close();
}}`;

const python = `import sys, urllib.request as r, urllib.parse as p
url, read, body = sys.argv[1:]
r.urlopen(url + p.quote(read, "/?=+'"))
r.urlopen(url + "/db/query", body.encode())
r.urlopen(url + "/db/query", iter([body.encode()]))`;

const node = `const [url, read, body] = process.argv.slice(1);
await fetch(url + read);
await fetch(url + "/db/query", { method: "POST", body, headers: { "content-type": "application/json" } });
(await import("node:http")).request(url + "/db/query", { method: "POST" }).end(body).on("response", (r) => r.resume());`;

const nginx = (settings: string): string => `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ")}
  upstream quolite { server 127.0.0.1:${port}; }
  server { listen 127.0.0.1:${proxyPort}; location / { proxy_pass http://quolite; ${settings} } } }`;

const keepHost = `proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $host;
  proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;`;

const haproxy = (settings: string): string => `defaults
  mode http
${["connect", "client", "server"].map((name) => `  timeout ${name} 10s`).join("\n")}
listen quolite
  bind 127.0.0.1:${proxyPort}
  ${settings}
  server n1 127.0.0.1:${port} check
`;

try {
  await record("curl", "curl", url + read);
  await record("curl", "curl", `${url}/db/query`, "-d", body);
  await record("curl", "curl", `${url}/db/query`, "-d", body, "-H", "Transfer-Encoding: chunked");
  await record("curl", "curl", `${url}/readyz`, "-I");
  await record("curl --http2", "curl", "--http2", `${url}/db/query`, "--json", body);
  await record("curl --http1.0", "curl", "--http1.0", "--compressed", url + read);
  await record(
    "curl -T",
    "curl",
    "-XPOST",
    `${url}/db/query`,
    "-T",
    file("body.json", body),
    "-H",
    "Expect: 100-continue",
  );
  await record("curl -F", "curl", `${url}/db/load`, "-F", `file=@${file("dump.sql", "SELECT 1;")}`);
  await record("Go", "go", "run", file("client.go", go), url, read, body);
  await record("Java", "java", file("Client.java", java), url, read, body);
  await record("Python", "python3", "-c", python, url, read, body);
  await record("Node", process.execPath, "--input-type=module", "-e", node, url, read, body);
  for (const [name, settings] of Object.entries({ nginx: "", "nginx with the client's Host": keepHost })) {
    await recordProxy(name, "nginx", "-p", dir, "-e", "stderr", "-c", file("nginx.conf", nginx(settings)));
  }
  const forwarding = "option forwardfor\n  option httpchk GET /readyz";
  for (const [name, settings] of Object.entries({ HAProxy: "option httpchk", "HAProxy with forwardfor": forwarding })) {
    await recordProxy(name, "haproxy", "-db", "-f", file("haproxy.cfg", haproxy(settings)));
  }
  writeFileSync(join(corpusDir, "client-requests.json"), `${JSON.stringify(requests, null, 2)}\n`);
} finally {
  recorder.close();
  rmSync(dir, { recursive: true, force: true });
}
