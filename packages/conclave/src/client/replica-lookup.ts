/** Looks up the replicas for a client. Of a bucket, it only reads the head. */
import { messageOf, type EnsembleId } from '@conclave/core/internal'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'
import type { Discovery } from '../options/discovery-options.ts'
import { lookUp } from '../peer/discovery/look-up.ts'
import type { Candidate } from './known-replicas.ts'
import { refusalOf } from './refusal.ts'
import { SharedHead } from './shared-head.ts'

export interface LookupResult {
  /** `undefined` if the lookup has failed. */
  readonly candidates?: readonly Candidate[]
  /** Why there are none. */
  readonly reason?: string
  /** From a bucket: the ensembles that later ones have replaced. */
  readonly replaced?: readonly EnsembleId[]
}

/** The least time between two lookups of a client. */
export const lookupIntervalMs = 2_000

export class ReplicaLookup {
  readonly #discovery: Discovery
  readonly #closed = new AbortController()
  #head: SharedHead | undefined

  constructor(discovery: Discovery) {
    this.#discovery = discovery
  }

  /** Never rejects. */
  async read(): Promise<LookupResult> {
    const discovery = this.#discovery
    const { source } = discovery
    try {
      if (source.type === 'registry') return await this.#readHead(source.location)
      const candidates = await lookUp({ discovery, network: null }, this.#closed.signal)
      return candidates.length > 0 ? { candidates } : noneRuns('discovery lists no address')
    } catch (error) {
      const subject = source.type === 'registry' ? `cannot read ${source.location.label}: ` : ''
      return { reason: subject + messageOf(error) }
    }
  }

  close(): void {
    this.#closed.abort()
    this.#head?.release()
    this.#head = undefined
  }

  async #readHead(location: ArchiveLocation): Promise<LookupResult> {
    const { label } = location
    this.#head ??= SharedHead.use(location)
    const reading = await this.#head.read()
    if (reading.head === null) return noneRuns(`no service has begun at ${label} (check the URL)`)
    const { head, withheld } = reading
    const replaced = head.lineage.slice(0, -1)
    const refusal = refusalOf(head, location)
    if (refusal !== undefined) return { candidates: [], reason: refusal, replaced }
    if (head.isClosed) return { ...noneRuns(`the service at ${label} is stopped`), replaced }
    const ensembleId = head.lineage.at(-1)
    const candidates = (head.profile?.members ?? []).flatMap(({ addresses, directoryId }) =>
      addresses.map((address) => ({ ...address, expected: { directoryId, ensembleId } })),
    )
    if (candidates.length > 0) return { candidates, replaced }
    const reason = withheld?.members.length
      ? `${label} may be a copy, because its service has not written to it yet. If that lasts for more than 10 s, use the URL of the replicas`
      : `${label} names no replica: the service is being restored, or its peers use no discovery`
    return { candidates, reason, replaced }
  }
}

function noneRuns(why: string): LookupResult {
  return { candidates: [], reason: `no replica runs: ${why}, and a client never starts one` }
}
