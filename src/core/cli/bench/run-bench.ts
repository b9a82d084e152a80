import { formatGoDuration, messageOf } from "../../base/mod.ts";
import { flagsText, type ParsedFlags, parseFlags } from "../../config/mod.ts";
import { type HttpClient, type RuntimePorts, readResponse } from "../../ports/mod.ts";
import { benchOptions } from "./bench-options.ts";
import { Latencies } from "./latencies.ts";

type Settings = ParsedFlags<typeof benchOptions>["values"];
type Ports = Pick<RuntimePorts, "process" | "clock" | "httpClient">;

/** Answers are kept in memory. */
const answerBytesMax = 1024 * 1024 * 1024;
const never = new AbortController().signal;

/** Sends one statement many times, and prints how fast a node answers. Returns the exit code. */
export async function runBench(ports: Ports, args: readonly string[]): Promise<number> {
  const { process: system } = ports;
  const parsed = parseFlags(benchOptions, args);
  if (!parsed.ok && parsed.error.type === "error") {
    system.writeError(`${parsed.error.message}\n`);
    return 2;
  }
  const [sql, ...excess] = parsed.ok ? parsed.value.rest : [];
  if (!parsed.ok || sql === undefined) {
    const name = system.program === "rqbench" ? "rqbench" : "quolite bench";
    system.writeError(`Usage: ${name} [flags] SQL\n\n${flagsText(benchOptions)}`);
    return parsed.ok ? 1 : 0;
  }
  if (excess.length > 0) {
    system.writeError(`the SQL must be one word, in quotes, after all flags; there is more: ${excess.join(" ")}\n`);
    return 1;
  }
  const { values } = parsed.value;
  if (values.t !== "http") system.writeError(`not a valid transport: ${values.t}\n`);
  const target = targetOf(values);
  try {
    if (values.o !== "") await send(ports.httpClient, `http://${values.a}/db/execute`, JSON.stringify([values.o]));
  } catch (error) {
    system.writeOut(`failed to execute oneshot: ${messageOf(error)}\n`);
    return 1;
  }
  system.writeOut(`Test target: ${target}\n`);
  if (values.q) system.writeOut("using queued write tester\n");
  try {
    await measure(ports, values, target, sql);
    return 0;
  } catch (error) {
    system.writeOut(`failed to run test: ${messageOf(error)}\n`);
    return 1;
  }
}

function targetOf({ a, p, q, x }: Settings): string {
  const url = `http://${a}${p.startsWith("/") ? p : `/${p}`}`;
  const parameter = q ? "queue" : x ? "transaction" : "";
  return parameter === "" ? url : `${url}${url.includes("?") ? "&" : "?"}${parameter}`;
}

async function measure({ process: system, clock, httpClient }: Ports, values: Settings, url: string, sql: string) {
  const requests = Number(values.n);
  const statements = Number(values.b);
  const clients = Math.max(1, Math.min(Number(values.c), requests));
  const progressStep = Number(values.m);
  const body = JSON.stringify(Array.from({ length: statements }, () => sql));
  const latencies = new Latencies();
  const startMs = clock.monotonicMs();
  let sent = 0;
  let endMs = startMs;
  const runClient = async (): Promise<void> => {
    while (sent < requests) {
      sent++;
      const sentMs = clock.monotonicMs();
      await send(httpClient, url, body);
      endMs = clock.monotonicMs();
      latencies.add(endMs - sentMs);
      if (progressStep > 0 && latencies.count % progressStep === 0)
        system.writeOut(`${latencies.count} requests completed in ${durationText(endMs - startMs)}\n`);
    }
  };
  await Promise.all(Array.from({ length: clients }, runClient));
  if (values.q) {
    const waitFromMs = clock.monotonicMs();
    await send(httpClient, `${url}&wait`, "");
    system.writeOut(`Queued tester wait request took ${durationText(clock.monotonicMs() - waitFromMs)}\n`);
  }
  const seconds = (endMs - startMs) / 1000;
  system.writeOut(`Total duration: ${durationText(endMs - startMs)}
Requests/sec: ${(requests / seconds).toFixed(2)}
Statements/sec: ${((requests * statements) / seconds).toFixed(2)}
`);
  if (latencies.count === 0) return;
  const shares = [0.5, 0.9, 0.99].map((share) => `p${share * 100} ${roundedText(latencies.percentileMs(share))}`);
  system.writeOut(`Latency: ${shares.join(", ")}, max ${roundedText(latencies.maxMs)}\n`);
}

/** Throws if the answer has an error or, unless the statements are queued, no result. */
async function send(httpClient: HttpClient, url: string, text: string): Promise<void> {
  const response = await httpClient.request(
    {
      method: "POST",
      url,
      headers: { "Content-Type": "application/json" },
      body: new TextEncoder().encode(text),
      tls: null,
      usesProxy: false,
    },
    never,
  );
  const answer = new TextDecoder().decode(await readResponse(response, answerBytesMax));
  if (response.status !== 200) throw new Error(`received ${response.status} ${response.statusText}`);
  const { error, results = [] }: Answer = JSON.parse(answer);
  const fault = error ?? results.find((result) => result.error !== undefined)?.error;
  if (fault !== undefined) throw new Error(`received error: ${fault}`);
  if (results.length === 0 && !/[?&]queue/.test(url)) throw new Error("expected at least 1 result, got 0");
}

interface Answer {
  readonly error?: string;
  readonly results?: readonly { readonly error?: string }[];
}

const durationText = (durationMs: number): string => formatGoDuration(BigInt(Math.round(durationMs * 1e6)));
/** Percentiles have no more than three valid digits. */
const roundedText = (durationMs: number): string => durationText(Number(durationMs.toPrecision(3)));
