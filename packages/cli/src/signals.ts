/**
 * Signal handling for `conclave serve`: the first SIGTERM or SIGINT starts a graceful shutdown, and a second forces an
 * exit. The handlers are installed before anything loads, because PID 1 in a container ignores unhandled signals.
 */

/** Exit codes after a second signal, as in shells: 128 plus the signal's number. */
const codes = [
  ['SIGTERM', 128 + 15],
  ['SIGINT', 128 + 2],
] as const

export interface Termination {
  /** Resolves with the name of the first signal. */
  readonly asked: Promise<string>
  /** Resolves with the exit code for the second signal. */
  readonly forced: Promise<number>
}

export function listenForTermination(): Termination {
  const { promise: asked, resolve: ask } = Promise.withResolvers<string>()
  const { promise: forced, resolve: force } = Promise.withResolvers<number>()
  let count = 0
  for (const [signal, code] of codes) {
    process.on(signal, () => {
      count += 1
      if (count === 1) ask(signal)
      else force(code)
    })
  }
  // Log rotation sends this. Without a listener, Node would open its debugger's port.
  process.on('SIGUSR1', () => undefined)
  return { asked, forced }
}
