import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { responseOf, type PeerLink } from "../../client/connection/peer-link.ts";
import { apiVersions } from "../../protocol/messages/api-versions.ts";

const PING = { clientSoftwareName: "", clientSoftwareVersion: "" };

/** Measures for how long another broker has not answered, in the time in which this process ran. */
export class Pinger {
  readonly #link: PeerLink;
  readonly #tasks: TaskGroup;
  /** Since the first unanswered ping. */
  #silentMs: number | undefined;
  #isWaiting = false;

  constructor(link: PeerLink, tasks: TaskGroup) {
    this.#link = link;
    this.#tasks = tasks;
  }

  get silentMs(): number {
    return this.#silentMs ?? 0;
  }

  tick(elapsedMs: number): void {
    this.#silentMs = this.#silentMs === undefined ? 0 : this.#silentMs + elapsedMs;
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    this.#tasks.run(async () => {
      if ((await responseOf(this.#link.send(apiVersions, 0, PING))) !== undefined) this.#silentMs = undefined;
      this.#isWaiting = false;
    });
  }

  close(): void {
    this.#link.close();
  }
}
