/** The part of Redlock 5 that the comparison uses. Its package does not export its own declarations. */
declare module 'redlock' {
  // The package has no other export for it.
  // oxlint-disable-next-line conclave/no-default-export
  export default class Redlock {
    constructor(clients: readonly object[])
    acquire(
      names: string[],
      ms: number,
      settings?: object,
    ): Promise<{ release(): Promise<unknown> }>
    using<T>(names: string[], ms: number, fn: (signal: AbortSignal) => Promise<T>): Promise<T>
  }
}
