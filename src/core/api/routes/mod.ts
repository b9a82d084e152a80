/** api/routes: the HTTP API's routes, and the rules that apply to every request. */
export { type App, createApp, createStatementApp } from "./app.ts";
