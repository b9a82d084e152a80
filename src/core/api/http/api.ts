import type { Service } from "../../service/mod.ts";
import { BodyMemoryLimit } from "./body.ts";
import type { HttpConfig } from "./config.ts";
import { Logins } from "./logins.ts";
import { Namespaces } from "./namespaces.ts";
import { PageGuard } from "./page-guard.ts";
import { RequestRecorder } from "./request-recorder.ts";
import { type Target, Targets } from "./target.ts";
import { unknownParameterLog } from "./unknown-parameters.ts";

export interface Api {
  readonly service: Service;
  readonly config: HttpConfig;
  readonly guard: PageGuard;
  readonly logins: Logins;
  readonly bodyMemory: BodyMemoryLimit;
  readonly targets: Targets;
  readonly namespaces: Namespaces;
  readonly recorder: RequestRecorder;
  /** Call for each request that was not refused. */
  logIgnoredParameters(target: Target): void;
}

export function createApi(service: Service, config: HttpConfig): Api {
  const guard = new PageGuard(service, config);
  const targets = new Targets();
  return {
    service,
    config,
    guard,
    logins: new Logins(config, guard),
    bodyMemory: new BodyMemoryLimit(config.bodiesBytesMax, config.timers, config.readTimeoutMs, config.processMemory),
    targets,
    namespaces: new Namespaces(targets, config),
    recorder: new RequestRecorder(config),
    logIgnoredParameters: unknownParameterLog(config),
  };
}
