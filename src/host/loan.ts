/** The time for which another thread uses some open files. Whatever keeps such a file open lets go of it at the end. */
export class Loan {
  readonly ended: Promise<void>;
  readonly #atEnd: (() => void)[] = [];
  readonly #observers = new Set<object>();

  constructor() {
    this.ended = new Promise((resolve) => this.#atEnd.push(resolve));
  }

  atEnd(callback: () => void): void {
    this.#atEnd.push(callback);
  }

  /** True only at the first call for an observer, which can so count all files of the loan as one operation. */
  isNewTo(observer: object): boolean {
    const isNew = !this.#observers.has(observer);
    this.#observers.add(observer);
    return isNew;
  }

  end(): void {
    for (const callback of this.#atEnd.splice(0)) callback();
  }
}
