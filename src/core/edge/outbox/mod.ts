/** edge/outbox: a guest's writes that wait on its own disk until the hub runs them. */
export { Outbox } from "./outbox.ts";
