/** api/routes: the HTTP API's routes, one file per route. */
export { type App, createApp } from "./app.ts";
export { createStatementApp } from "./statement-app.ts";
