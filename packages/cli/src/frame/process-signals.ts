/**
 * Signal handling for CLI commands. The first SIGINT or SIGTERM aborts the command, and a second forces an exit. While
 * a child program runs, signals are forwarded to it instead.
 */

/** The abort reason of `Signals.ending`. */
export class Interruption extends Error {
  override readonly name = 'Interruption'
  /** The exit code, as in shells: 128 plus the signal's number. */
  readonly exitCode: number

  constructor(signal: string, exitCode: number) {
    super(`ended by ${signal}`)
    this.exitCode = exitCode
  }
}

export interface Signals {
  /** Aborts when the command must end. */
  readonly ending: AbortSignal
  /** Sends all signals to `receiver`, until the returned function is called. */
  passTo(receiver: (signal: NodeJS.Signals) => void): () => void
  /** Replaces an aborted `ending`, for the next command in `conclave shell`. */
  renew(): void
}

const endings = [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const
/** Signals that keep their default action, except while they are forwarded to a child program. */
const others = ['SIGHUP', 'SIGQUIT', 'SIGUSR2'] as const

/** The signals of this process. */
export class ProcessSignals implements Signals {
  /** Resolves with the exit code after a second signal, which ends the process at once. */
  readonly forced: Promise<number>
  #ending = new AbortController()
  #receiver: ((signal: NodeJS.Signals) => void) | undefined

  constructor() {
    let force: (code: number) => void
    this.forced = new Promise((resolve) => (force = resolve))
    // Without a listener, Node would open its debugger.
    process.on('SIGUSR1', () => this.#receiver?.('SIGUSR1'))
    for (const [signal, code] of endings) {
      process.on(signal, () => {
        if (this.#receiver !== undefined) this.#receiver(signal)
        else if (this.#ending.signal.aborted) force(code)
        else this.#ending.abort(new Interruption(signal, code))
      })
    }
  }

  get ending(): AbortSignal {
    return this.#ending.signal
  }

  renew(): void {
    if (this.#ending.signal.aborted) this.#ending = new AbortController()
  }

  passTo(receiver: (signal: NodeJS.Signals) => void): () => void {
    this.#receiver = receiver
    for (const signal of others) process.on(signal, receiver)
    return () => {
      this.#receiver = undefined
      for (const signal of others) process.off(signal, receiver)
    }
  }
}
