/** Two ways to end JavaScript that would never return to the simulator, so that a run can fail instead of hanging. */
import { Session } from "node:inspector";
import { createContext, Script } from "node:vm";

/** Ends the running continuation of a promise and drops all waiting ones. Whoever was running them continues normally. */
export function abortMicrotasks(): void {
  const session = new Session();
  session.connect();
  // V8 would cancel the termination if the session ended before it.
  session.post("Runtime.terminateExecution", () => setImmediate(() => session.disconnect()));
}

const context = createContext({ run: null });
const call = new Script("run()");

/** Returns the result of `run`, or null if it had to be ended after `realMsMax` of real time. */
export function withRealTimeLimit<T>(realMsMax: number, run: () => T): T | null {
  context.run = run;
  try {
    return call.runInContext(context, { timeout: realMsMax, displayErrors: false }) as T;
  } catch (error) {
    if (Reflect.get(Object(error), "code") === "ERR_SCRIPT_EXECUTION_TIMEOUT") return null;
    throw error;
  } finally {
    context.run = null;
  }
}
