/** edge/hub: serves the devices that keep a copy of the database with a token, without being members. */
export { Guests, type HubServices } from "./guests.ts";
