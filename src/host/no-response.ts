import { OperationalError } from "../lib/error.ts";

/** The peer accepted the connection, and then neither responded nor closed it in time, as a hung process does. */
export class NoResponse extends OperationalError {}
