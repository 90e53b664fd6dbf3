/**
 * Performs the I/O that the core requests to form an ensemble by discovery: DNS lookups, probes of other replicas,
 * flags in the data directory, warnings, and updates of the peers to connect to.
 */
import {
  messageOf,
  type Event,
  type FormationEffect,
  type MemberAddress,
  type Reopening,
} from '@conclave/core/internal'
import type { Transport } from '@conclave/net'
import type { Store } from '@conclave/storage'
import type { Registrar } from '../archive/registrar.ts'
import { storageError } from './failures.ts'

/** Returns the event that answers the effect, if it has one. Rejects if the directory cannot be written. */
export type FormationWork = (effect: FormationEffect) => Promise<Event | null>

/** Emits a warning for the operator. */
export type Warn = (code: string, message: string) => void

export interface FormationParts {
  readonly transport: Transport | null
  readonly store: Pick<Store<unknown>, 'identity' | 'mark' | 'noteWatch' | 'deleteWatch'>
  readonly discover: () => Promise<readonly MemberAddress[]>
  readonly registrar: Registrar | undefined
  readonly warn: Warn | undefined
  /** Stops the peer at once, and replaces its store. */
  readonly reopen: ((reopening: Reopening) => void) | undefined
}

export function formationWork({
  transport,
  store,
  discover,
  registrar,
  warn,
  reopen,
}: FormationParts): FormationWork {
  return async (effect) => {
    // With an archive, a standalone peer also warns, reopens, and watches the head.
    if (effect.type === 'persist-watch') store.noteWatch(effect.record)
    if (effect.type === 'warn') warn?.(effect.code, effect.message)
    if (effect.type === 'reopen') reopen?.(effect.reopening)
    if (transport === null) return null
    switch (effect.type) {
      case 'discover':
        return discover().then(
          (addresses) => ({ type: 'discovered', addresses }),
          (error: unknown) => ({ type: 'discovery-failed', reason: messageOf(error) }),
        )
      case 'consult-registry':
        return registrar?.consult(effect.use) ?? null
      case 'probe':
        return {
          type: 'probed',
          address: effect.address,
          result: await transport.probe(effect.address),
        }
      case 'mark-directory':
        await store.mark(effect.mark).catch((error: unknown) => {
          throw storageError('conclave.json', error)
        })
        return { type: 'directory-marked', mark: effect.mark }
      case 'delete-watch':
        await store.deleteWatch().catch((error: unknown) => {
          throw storageError('head-watch', error)
        })
        return null
      case 'persist-watch':
      case 'warn':
      case 'reopen':
        return null
      case 'connect': {
        const { id, ensembleId, configuration, peers } = effect
        transport.setIdentity({
          id,
          ensembleId,
          configuration,
          directoryId: store.identity?.directoryId,
        })
        transport.setPeers(peers)
        return null
      }
    }
  }
}
