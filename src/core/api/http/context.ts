import type { Context, Handler } from "hono";
import type { LogFields } from "../../base/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { Caller, Service } from "../../service/mod.ts";
import type { BodyMemoryLimit } from "./body.ts";
import type { HttpConfig } from "./config.ts";
import type { Parameters } from "./parameters.ts";
import type { Target } from "./target.ts";

export interface RouteContext {
  readonly service: Service;
  readonly config: HttpConfig;
  readonly bodyMemory: BodyMemoryLimit;
  readonly caller: Caller;
  readonly target: Target;
  readonly parameters: Parameters;
}

/** The app's types for Hono. */
export interface ApiEnv {
  /** The connection, if one of quolite's own servers calls the app. Other servers pass unrelated objects. */
  Bindings: Partial<ConnectionInfo>;
  /** `c.var` in every route. */
  Variables: RouteContext & {
    /** The request has failed although the status is 200. */
    readonly hasFailed?: boolean;
    /** What the audit log should say about the request beyond its path. */
    readonly details?: LogFields;
    /** The outcome for the audit log, if it is known only at the end of the response. */
    readonly ended?: Promise<string>;
  };
}

export type ApiContext = Context<ApiEnv>;
export type ApiHandler = Handler<ApiEnv>;

/** Returns whether one of quolite's own servers received the request. */
export const isAtOwnPort = (c: ApiContext): c is ApiContext & { env: ConnectionInfo } => c.env?.isClosed !== undefined;
