/** api/openapi: the OpenAPI description of the HTTP API; loaded only when a client asks for it. */
export { openApiDocument } from "./document.ts";
