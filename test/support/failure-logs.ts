/** Adds the latest nodes' logs to a failed test: what fails once in a hundred runs has to explain itself. */
import { afterEach } from "vitest";
import { ServerProcess } from "./server-process.ts";

afterEach(({ task }) => {
  const logs = ServerProcess.latest.map(({ report }) => report);
  if (task.result?.state !== "fail" || logs.length === 0) return;
  const message = logs.join("\n");
  task.result.errors?.push({ name: "Logs", message, stack: message });
});
