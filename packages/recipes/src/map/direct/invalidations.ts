/**
 * Deletes the keys of a cache whose write has failed, because their old values are outdated. The deletions wait for the end of any
 * outage. The callers' limits and ownership do not apply: they may be why the write has failed, and a deletion can only cause a miss.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { housekeeping } from '../../support/calls/binding.ts'
import { codeOf, isEnding } from '../../support/error-codes.ts'
import type { DirectMapsHost } from './holders.ts'

/** This many keys wait. More would fill the write queue of all maps, so a map with a further one is cleared instead. */
const maxKeyCount = 10_000
const replaced = new Error('a later deletion of the key replaces this one')

/** The writes of a map, which begin no further invalidation if they fail. */
export interface Deleting {
  delete(key: string, call: Call): Promise<unknown>
  clear(call: Call): Promise<void>
}

export class Invalidations {
  readonly #host: Pick<DirectMapsHost, 'onError'>
  /** The deletions that wait, by `idOf`. */
  readonly #keys = new Map<string, AbortController>()
  /** The maps that are being cleared, and whether another write has failed since that began. */
  readonly #clearing = new Map<string, { isDue: boolean }>()
  #reportedCode: string | undefined

  constructor(host: Pick<DirectMapsHost, 'onError'>) {
    this.#host = host
  }

  /** Returns true if the map waits to be cleared, so that any of its values may be outdated. */
  isClearing(name: string): boolean {
    return this.#clearing.has(name)
  }

  isDeleting(name: string, key: string): boolean {
    return this.#keys.has(idOf(name, key))
  }

  add(name: string, map: Deleting, key: string): void {
    const id = idOf(name, key)
    const earlier = this.#keys.get(id)
    if (earlier === undefined && this.#keys.size >= maxKeyCount) return this.clear(name, map)
    earlier?.abort(replaced)
    const own = new AbortController()
    this.#keys.set(id, own)
    void housekeeping(() => map.delete(key, { signal: own.signal, timeoutMs: Infinity }))
      .then(
        () => (this.#reportedCode = undefined),
        (error: unknown) => own.signal.aborted || this.#report(name, error),
      )
      .finally(() => this.#keys.get(id) === own && this.#keys.delete(id))
  }

  clear(name: string, map: Deleting): void {
    const running = this.#clearing.get(name)
    if (running !== undefined) return void (running.isDue = true)
    const state = { isDue: true }
    this.#clearing.set(name, state)
    const clear = async (): Promise<void> => {
      try {
        while (state.isDue) {
          state.isDue = false
          await map.clear({ timeoutMs: Infinity })
        }
      } finally {
        this.#clearing.delete(name)
      }
    }
    housekeeping(clear).catch((error: unknown) => this.#report(name, error))
  }

  #report(name: string, cause: unknown): void {
    const code = codeOf(cause) ?? 'ABORTED'
    if (isEnding(cause) || code === this.#reportedCode) return
    this.#reportedCode = code
    const message = `map ${name} may still have the old value of a key whose write has failed: ${messageOf(cause)}`
    this.#host.onError(new CoordinationError(code, message, { cause }), `map ${name}`)
  }
}

function idOf(name: string, key: string): string {
  return JSON.stringify([name, key])
}
