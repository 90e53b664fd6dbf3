/**
 * Gets the password for each new connection, from the application's function or from a file. If that fails or is slow, the
 * previous password is tried: a file may be empty while it is rewritten, and the application's thread is blocked during
 * `process.exit()`, when the peer's thread uploads the last writes. No error shows a password.
 */
import { readFile } from 'node:fs/promises'
import { messageOf } from '@conclave/core/internal'
import { machineClock } from '@conclave/runtime'
import { failure } from '../sdk/failure.ts'
import { NoPassword } from './postgres-errors.ts'
import { callForPassword, withoutLineEnd } from '../url/database-password.ts'
import type { PostgresLogin, PostgresServer } from '../url/postgres-options.ts'
import { isMisread, misreadAdvice, savedText } from '../../options/saved-text.ts'

export interface FoundPassword {
  readonly password: string | undefined
  /** Why there is no newer one, if this is the previous password. */
  readonly failure?: Error
}

/** Below the shortest limit of a request, whose error would blame the network. */
const firstWaitMs = 4_000
/** Leaves time to log in with the previous password, even for the upload at exit. */
const laterWaitMs = 1_000

export class PostgresPasswords {
  readonly #login: PostgresLogin
  /** A token is valid for one host. */
  readonly #previous = new Map<PostgresServer, string>()
  /** One for each lane at most. */
  readonly #waits = new Set<(error: Error) => void>()

  constructor(login: PostgresLogin) {
    this.#login = login
  }

  /** Rejects, with advice, if there is neither a new password nor a previous one. */
  async find(server: PostgresServer): Promise<FoundPassword> {
    const { askPassword, passwordFile, password, user } = this.#login
    if (askPassword !== undefined) {
      const asked = callForPassword(askPassword, { ...server, user })
      return this.#await(server, asked, 'the function databasePassword')
    }
    if (passwordFile === undefined) return { password }
    return this.#await(server, readPassword(passwordFile), `conclave.passwordFile ${passwordFile}`)
  }

  close(): void {
    for (const giveUp of this.#waits) giveUp(new Error('the peer has closed'))
  }

  async #await(
    server: PostgresServer,
    asked: Promise<string>,
    source: string,
  ): Promise<FoundPassword> {
    const waitMs = this.#previous.has(server) ? laterWaitMs : firstWaitMs
    // A late answer serves the next connection, so a source that is always slow works too.
    const kept = asked.then((password) => void this.#previous.set(server, password))
    const { promise: givenUp, reject: giveUp } = Promise.withResolvers<never>()
    const cancelTimer = machineClock.after(waitMs, () =>
      giveUp(new Error(`no answer within ${waitMs / 1_000} s`)),
    )
    this.#waits.add(giveUp)
    try {
      await Promise.race([kept, givenUp])
      return { password: this.#previous.get(server) }
    } catch (error) {
      const reason = new NoPassword(
        failure(`${source} gives no password: repair it`, messageOf(error)).message,
      )
      const password = this.#previous.get(server)
      if (password === undefined) throw reason
      return { password, failure: reason }
    } finally {
      cancelTimer()
      this.#waits.delete(giveUp)
    }
  }
}

async function readPassword(path: string): Promise<string> {
  const password = withoutLineEnd(savedText(await readFile(path)))
  if (isMisread(password)) throw new Error(`the file ${misreadAdvice}`)
  if (password === '') throw new Error('the file is empty')
  return password
}
