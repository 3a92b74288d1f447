import type { Timer, Timers } from "../../../host/clock.ts";
import type { Logger } from "../../../host/log.ts";
import { principalText, type Action, type Requester } from "../../network/authorizer.ts";

const PERIOD_MS = 60_000;
const LINES_MAX = 200;
/** So that one client's flood does not hide the denials of others. */
const LINES_PER_REQUESTER_MAX = 20;
const NAME_LENGTH_MAX = 255;

/** Logs each distinct denial once a period, up to a limit, and then how many it has left out. */
export class DenialLog {
  readonly #timers: Timers;
  readonly #log: Logger;
  /** The denials logged in this period, by requester. */
  readonly #logged = new Map<string, Set<string>>();
  #lines = 0;
  #omitted = 0;
  #timer: Timer | undefined;

  constructor(timers: Timers, log: Logger) {
    this.#timers = timers;
    this.#log = log;
  }

  add(requester: Requester, api: string, { operation, resource: { type, name } }: Action): void {
    this.#timer ??= this.#timers.after(PERIOD_MS, () => this.flush());
    const principal = shortened(principalText(requester.principal));
    const host = requester.clientHost;
    const resource = `${type}:${shortened(name)}`;
    const [who, what] = [`${host} ${principal}`, `${api} ${operation} ${resource}`];
    const logged = this.#logged.get(who) ?? new Set();
    if (this.#lines >= LINES_MAX || logged.size >= LINES_PER_REQUESTER_MAX || logged.has(what)) {
      this.#omitted++;
      return;
    }
    this.#logged.set(who, logged.add(what));
    this.#lines++;
    this.#log.info("Denied an operation", { principal, host, operation, resource, api });
  }

  /** Ends the period. */
  flush(): void {
    if (this.#omitted > 0) this.#log.info("Denied further operations without logging each", { count: this.#omitted });
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#logged.clear();
    this.#lines = this.#omitted = 0;
  }
}

function shortened(text: string): string {
  return text.length > NAME_LENGTH_MAX ? `${text.slice(0, NAME_LENGTH_MAX)}...` : text;
}
