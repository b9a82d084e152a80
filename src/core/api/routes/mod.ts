/** api/routes: the HTTP API's routes, one file per route. */
export { type App, createApp, createStatementApp } from "./app.ts";
