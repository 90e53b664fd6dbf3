/** The client's side of SASL on one connection, from the empty token to the server's proof. It does no I/O. */
import type { JuteReader } from '../jute/reader.ts'
import { wireErrors } from '../messages/headers.ts'
import { readSaslToken } from '../messages/connect.ts'
import type { SaslLogin, SaslResponse } from '../sasl/digest-md5.ts'

export type SaslStep =
  | { readonly type: 'send'; readonly token: Uint8Array }
  | { readonly type: 'done' }
  /** `why` becomes part of error messages. */
  | { readonly type: 'refused'; readonly why: string }

export class SaslExchange {
  readonly #login: SaslLogin
  #response: SaslResponse | undefined

  constructor(login: SaslLogin) {
    this.#login = login
  }

  /** Handles a server reply and returns the next step. Throws `MalformedError`. */
  onReply(error: number, body: JuteReader): SaslStep {
    const token = error === wireErrors.ok ? readSaslToken(body).token : null
    if (this.#response !== undefined) {
      if (token === null) return refused('the server does not accept this SASL user and password')
      return this.#response.isConfirmedBy(token)
        ? { type: 'done' }
        : refused('the server has not proved that it knows the SASL password')
    }
    if (token === null && (error === wireErrors.ok || error === wireErrors.unimplemented)) {
      return refused('the server has no SASL users')
    }
    this.#response = token === null ? undefined : this.#login.respond(token)
    return this.#response === undefined
      ? refused('the server does not offer DIGEST-MD5, and Kerberos (GSSAPI) is not supported')
      : { type: 'send', token: this.#response.token }
  }
}

function refused(why: string): SaslStep {
  return { type: 'refused', why }
}
