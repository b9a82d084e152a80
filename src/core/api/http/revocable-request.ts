import { type Decision, mayBeRevoked, type Permission } from "../../auth/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { RouteContext } from "./context.ts";

/**
 * Returns a request whose body fails, after a call of `revoked`, once the caller's token is revoked, its database is renamed or its rights change.
 * A request is authorized when its head arrives, so a client could otherwise keep its access by holding the body back.
 */
export function revocableRequest<Request extends HttpRequest>(
  request: Request,
  { caller, config, parameters }: Pick<RouteContext, "caller" | "config" | "parameters">,
  permissions: readonly Permission[],
  revoked: () => void,
): Request {
  const { authorizer, revocations } = config;
  const hasArrived = request.wholeBody !== undefined || request.method === "GET" || request.method === "HEAD";
  if (hasArrived || authorizer === null || !mayBeRevoked(caller.authorization)) return request;

  // A serving thread sends this to the main thread, so it must be plain data.
  const origin = { authorization: caller.authorization, remoteAddress: caller.remoteAddress };
  const admitted = authorizer(origin, permissions, parameters.database);
  const hasChanged = async (): Promise<boolean> => {
    const before = reachOf(await admitted);
    if (before === null) return false;
    const decision = await authorizer(origin, permissions, parameters.database);
    return decision === "deny" || (reachOf(decision) ?? before) !== before;
  };
  const checked = async <T>(read: Promise<T>): Promise<T> => {
    const value = await read;
    if (!((await hasChanged()) || (await revocations.isRevoked(origin)))) return value;
    revoked();
    throw new Error("the token is no longer valid");
  };

  let body: HttpRequest["body"] | undefined;
  return new Proxy(request, {
    get(_, name) {
      if (name === "arrayBuffer") return () => checked(request.arrayBuffer());
      if (name === "body") {
        body ??= request.body && checkedStream(request.body, checked);
        return body;
      }
      // A `Request` has private state, which it can't reach through the proxy.
      const member: unknown = Reflect.get(request, name);
      return typeof member === "function" ? member.bind(request) : member;
    },
  });
}

/** Returns a string that is equal for decisions that grant the same access, or null for a denial. */
function reachOf(decision: Decision): string | null {
  if (typeof decision === "object") return JSON.stringify(decision);
  return decision === "allow" ? "" : null;
}

function checkedStream(
  stream: ReadableStream<Uint8Array>,
  checked: <T>(read: Promise<T>) => Promise<T>,
): ReadableStream<Uint8Array> {
  const reader = stream.getReader();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      const read = await checked(reader.read());
      if (read.done) controller.close();
      else controller.enqueue(read.value);
    } catch (error) {
      reader.cancel().catch(() => undefined);
      throw error;
    }
  };
  return new ReadableStream({ pull, cancel: (reason) => reader.cancel(reason) }, { highWaterMark: 0 });
}
