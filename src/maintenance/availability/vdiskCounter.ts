/** Counts the tentatively locked VDisks of each storage group, per evaluation and per action. */
export class VDiskCounter {
  readonly #all: Int32Array;
  readonly #now: Int32Array;
  /** The action that each count in `#now` belongs to, which avoids clearing the array. */
  readonly #stamp: Int32Array;
  #action = 0;

  constructor(groups: number) {
    this.#all = new Int32Array(groups);
    this.#now = new Int32Array(groups);
    this.#stamp = new Int32Array(groups);
  }

  /** Starts the next action. */
  begin(): void {
    this.#action++;
  }

  add(group: number, by: number): void {
    this.#all[group] = (this.#all[group] as number) + by;
    this.#now[group] = this.now(group) + by;
    this.#stamp[group] = this.#action;
  }

  /** The count for the whole evaluation. */
  all(group: number): number {
    return this.#all[group] as number;
  }

  /** The count for the current action. */
  now(group: number): number {
    return this.#stamp[group] === this.#action ? (this.#now[group] as number) : 0;
  }
}
