/**
 * Feeds inputs to a core and performs its effects in order. Inputs caused by effects are queued until all effects of
 * the current input have been performed.
 */
export class EffectLoop<Input, Effect> {
  readonly #step: (input: Input) => readonly Effect[];
  readonly #perform: (effect: Effect) => void;
  readonly #inputs: Input[] = [];
  #effects: readonly Effect[] = [];
  #performed = 0;
  #running = false;
  #paused = false;
  #stopped = false;

  constructor(step: (input: Input) => readonly Effect[], perform: (effect: Effect) => void) {
    this.#step = step;
    this.#perform = perform;
  }

  get paused(): boolean {
    return this.#paused;
  }

  push(input: Input): void {
    if (this.#stopped) return;
    this.#inputs.push(input);
    this.#run();
  }

  /** Called by an effect that must complete before any later one. Later effects and inputs wait for `resume`. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    if (!this.#stopped) this.#run();
  }

  /** Discards queued and future inputs. */
  stop(): void {
    this.#stopped = true;
    this.#inputs.length = 0;
  }

  #run(): void {
    if (this.#running) return;
    this.#running = true;
    while (!this.#paused) {
      const effect = this.#effects[this.#performed];
      if (effect !== undefined) {
        this.#performed += 1;
        this.#perform(effect);
        continue;
      }
      const input = this.#inputs.shift();
      if (input === undefined) break;
      this.#effects = this.#step(input);
      this.#performed = 0;
    }
    this.#running = false;
  }
}
