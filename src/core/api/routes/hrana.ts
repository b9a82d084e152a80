import type { HranaFormat } from "../../sql/kinds/mod.ts";
import { type SubmitBody, submitHrana, submitProtobuf } from "../hrana/mod.ts";
import type { ApiHandler } from "../http/mod.ts";
import type { FastPathRoute } from "./route.ts";

/** Requests of libSQL's clients. Errors are JSON, those of missing permissions included. */
const hranaRoute = (format: HranaFormat, submit?: SubmitBody): FastPathRoute => ({
  counter: "requests",
  permissions: null,
  respond: (request, context) => submitHrana(format, request, context, submit),
});

/** `/v2/pipeline`, `/v3/pipeline`: requests on a stream. */
export const pipeline = hranaRoute("pipeline");

/** `/v1/execute`, `/v1/batch`: one statement or batch. */
export const single = hranaRoute("single");

/** `/v3/cursor`: one batch, whose rows are streamed. */
export const cursor = hranaRoute("cursor");

/** `/v3-protobuf/pipeline` */
export const protobufPipeline = hranaRoute("pipeline", submitProtobuf);

/** `/v3-protobuf/cursor` */
export const protobufCursor = hranaRoute("cursor", submitProtobuf);

/** Requests of embedded replicas and offline writes. Their clients try a fallback after this status. */
export const refuseSync: ApiHandler = (c) =>
  c.text("embedded replicas and offline writes are not supported: connect without syncUrl\n", 404);

const unimplemented = {
  "Content-Type": "application/grpc-web+proto",
  "grpc-status": "12",
  "grpc-message": "embedded replicas are not supported",
};

/** Refuses the gRPC calls of older embedded replicas. */
export const refuseCall: ApiHandler = (c) => c.body(null, 200, unimplemented);
