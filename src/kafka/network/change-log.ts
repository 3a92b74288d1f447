import type { LogFields, Logger } from "../../host/log.ts";
import { principalText, type Principal } from "./authorizer.ts";

/** The client behind a change. Every request's context is one. */
export interface Changer {
  readonly changeLog?: Logger | undefined;
  readonly principal: Principal;
  readonly clientHost: string;
  readonly clientId?: string | null;
}

/** Call it once the change is made. `fields` must hold no secret, and no `partition`, by which lines are merged. */
export function logChange(changer: Changer | undefined, message: string, fields: LogFields): void {
  changer?.changeLog?.info(message, {
    ...fields,
    principal: principalText(changer.principal),
    address: changer.clientHost,
    client: changer.clientId ?? "",
  });
}

export const PROTECTED_MESSAGE = "Refused a change of a protected topic";
