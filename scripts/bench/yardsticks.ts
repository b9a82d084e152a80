/** The limits of the disk and of the HTTP stack. They are the first rows of each table and come from the same run. */
import { syncsPerSecond } from "../../test/support/disk-use.ts";
import { commandFor, ServerProcess } from "../../test/support/server-process.ts";
import { drive } from "./load.ts";
import { clientCounts, insertSql } from "./loads.ts";
import { type BenchContext, type Driven, measure, type Result } from "./node.ts";

/**
 * One row, or several that are measured together. `process` rows start and end nodes, so they can't run with `--url`.
 */
export interface Row<Target> {
  readonly name: string;
  readonly needs: "url" | "process";
  run(target: Target): Promise<readonly Result[]>;
}

export async function doNothing(context: BenchContext, clients: number): Promise<Result> {
  const { runtime, folder, seconds, loadUnder } = context;
  const stack = runtime === "compiled" ? "bun" : runtime;
  const command = (port: number): readonly string[] => [
    ...(loadUnder === undefined ? [] : context.under),
    ...commandFor(stack, "scripts/bench/do-nothing-server.ts"),
    ...["--runtime", stack, "--port", String(port)],
  ];
  const server = await ServerProcess.start({ runtime, folder: "", command });
  try {
    const load = { path: "/db/execute", body: JSON.stringify([insertSql]), clients, under: loadUnder ?? [] };
    await drive(server.url, { ...load, seconds: 1 });
    const subject = { url: server.url, servers: [server], folder, sentBytes: async () => 0 };
    const { diskBytes, ...result } = await measure(subject, `do-nothing-${clients}`, { ...load, seconds }, 1);
    return result;
  } finally {
    await server.end("SIGKILL");
  }
}

export const yardsticks: readonly Row<Pick<Driven, "context">>[] = [
  {
    name: "sync",
    needs: "url",
    run: async ({ context }) => [
      {
        name: "sync",
        value: syncsPerSecond(context.folder, context.seconds),
        unit: "per second",
        note: "512 B + fdatasync, one by one",
      },
    ],
  },
  ...clientCounts.map(
    (clients): Row<Pick<Driven, "context">> => ({
      name: `do-nothing-${clients}`,
      needs: "url",
      run: async ({ context }) => [await doNothing(context, clients)],
    }),
  ),
];
