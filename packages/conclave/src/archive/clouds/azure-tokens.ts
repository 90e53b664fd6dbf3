/**
 * Caches and renews the tokens of an Azure identity. The SDK's own cache leaves a failed renewal as an unhandled
 * rejection, which ends the thread, and lets all requests wait for a renewal that hangs.
 */
import type { AccessToken, GetTokenOptions, TokenCredential } from '@azure/identity'
import { onAbort, machineClock } from '@conclave/runtime'

/** A token is renewed in the background this long before it expires, and no longer used in its last second. */
const beforeExpiryMs = { renew: 120_000, drop: 1_000 }
/** The least time between two renewals in the background. */
const retryMs = 3_000
/** After `wait`, the next request asks again. A slow answer still counts until `abort`. */
const limitMs = { wait: 15_000, abort: 60_000 }

interface Slot {
  token?: AccessToken
  renewal?: Promise<AccessToken> | undefined
  askedMs: number
}

export class AzureTokens implements TokenCredential {
  readonly #identity: TokenCredential
  readonly #closed: AbortSignal
  /** By scopes and tenant: the default ones, and those that the account's challenge names. */
  readonly #slots = new Map<string, Slot>()

  constructor(identity: TokenCredential, closed: AbortSignal) {
    this.#identity = identity
    this.#closed = closed
  }

  /** Returns the token as expired, so that the SDK asks for each request, and awaits the answer. */
  async getToken(scopes: string | string[], options: GetTokenOptions = {}): Promise<AccessToken> {
    const key = String([scopes, options.tenantId])
    // A challenge with claims means that the cached token is revoked.
    const slot = (options.claims ? undefined : this.#slots.get(key)) ?? { askedMs: -Infinity }
    this.#slots.set(key, slot)
    const renew = (): Promise<AccessToken> =>
      (slot.renewal ??= this.#ask(slot, scopes, options).finally(() => (slot.renewal = undefined)))
    let { token } = slot
    if (
      token === undefined ||
      machineClock.wallMs() > token.expiresOnTimestamp - beforeExpiryMs.drop
    )
      token = await renew()
    else if (isDue(token) && machineClock.nowMs() - slot.askedMs >= retryMs)
      renew().catch(() => undefined)
    return { token: token.token, expiresOnTimestamp: 0 }
  }

  #ask(slot: Slot, scopes: string | string[], options: GetTokenOptions): Promise<AccessToken> {
    slot.askedMs = machineClock.nowMs()
    return new Promise((resolve, reject) => {
      const asking = new AbortController()
      const giveUp = (): void =>
        reject(unavailable(`has not answered within ${limitMs.wait / 1_000} s`))
      const end = (): void => {
        for (const cancel of cleanups) cancel()
        asking.abort()
      }
      const cleanups = [
        machineClock.after(limitMs.wait, giveUp),
        machineClock.after(limitMs.abort, end),
        onAbort(this.#closed, end),
      ]
      void this.#identity
        .getToken(scopes, { ...options, abortSignal: asking.signal })
        .then(
          (token) => (token ? resolve((slot.token = token)) : reject(unavailable('has no token'))),
          reject,
        )
        .finally(() => {
          for (const cancel of cleanups) cancel()
        })
    })
  }
}

function isDue({ expiresOnTimestamp, refreshAfterTimestamp = Infinity }: AccessToken): boolean {
  return (
    machineClock.wallMs() >
    Math.min(refreshAfterTimestamp, expiresOnTimestamp - beforeExpiryMs.renew)
  )
}

function unavailable(why: string): Error {
  return Object.assign(new Error(`the identity ${why}`), { name: 'CredentialUnavailableError' })
}
