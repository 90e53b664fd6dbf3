/** Tracks the active faults of one kind, such as a disk's slowdowns. Overlapping faults end independently. */
export class ActiveFaults<T extends object> {
  #active: readonly T[] = []

  get active(): readonly T[] {
    return this.#active
  }

  /** Begins a fault. Returns the function that ends it. */
  begin(fault: T): () => void {
    this.#active = [...this.#active, fault]
    return () => this.end(fault)
  }

  /** Ends a fault. Idempotent. */
  end(fault: T): void {
    this.#active = this.#active.filter((one) => one !== fault)
  }

  /** Ends all faults. */
  clear(): void {
    this.#active = []
  }
}
