/** One question to one server, never asked twice at once, so that a server that hangs delays no other. */
export class Probe<T> {
  /** The last answer. */
  value: T | undefined;
  #pending: Promise<void> | undefined;

  /** Resolves with the answer's arrival, or at once if the last question is still open. Rejects if `ask` does. */
  refresh(ask: () => Promise<T | undefined>): Promise<void> {
    if (this.#pending !== undefined) return Promise.resolve();
    this.#pending = ask()
      .then((value) => void (this.value = value))
      .finally(() => (this.#pending = undefined));
    return this.#pending;
  }

  async settled(): Promise<void> {
    await this.#pending;
  }
}
