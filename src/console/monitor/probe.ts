/** One question to one server, never asked twice at once, so that a server that hangs delays no other. */
export class Probe<T> {
  /** The last answer. */
  value: T | undefined;
  #pending: Promise<void> | undefined;

  /** Resolves with the answer's arrival, or at once if the last question is still open. `ask` must not reject. */
  refresh(ask: () => Promise<T | undefined>): Promise<void> {
    if (this.#pending !== undefined) return Promise.resolve();
    this.#pending = (async () => {
      this.value = await ask();
      this.#pending = undefined;
    })();
    return this.#pending;
  }

  async settled(): Promise<void> {
    await this.#pending;
  }
}
