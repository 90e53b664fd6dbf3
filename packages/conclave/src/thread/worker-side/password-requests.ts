/** Stands in for the option `databasePassword` in the peer's thread, and asks the application's thread to call it. */
import type { DatabaseLogin } from '../../archive/url/database-password.ts'
import type { PasswordReply, ToApplication } from '../messages/messages.ts'

/** A function that hangs never answers. The connection of an older request has long given up. */
const maxPendingCount = 64

export class PasswordRequests {
  readonly #send: (message: ToApplication) => void
  readonly #pending = new Map<number, (reply: PasswordReply) => void>()
  #lastNumber = 0

  constructor(send: (message: ToApplication) => void) {
    this.#send = send
  }

  readonly ask = (login: DatabaseLogin): Promise<string> =>
    new Promise((resolve, reject) => {
      const number = (this.#lastNumber += 1)
      this.#pending.delete(number - maxPendingCount)
      this.#pending.set(number, (reply) =>
        'password' in reply ? resolve(reply.password) : reject(new Error(reply.failure)),
      )
      this.#send({ type: 'ask-password', number, login })
    })

  onReply(number: number, reply: PasswordReply): void {
    this.#pending.get(number)?.(reply)
    this.#pending.delete(number)
  }
}
