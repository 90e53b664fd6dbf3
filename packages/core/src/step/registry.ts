/**
 * What the core learns from the *registry*: the archive as the source of discovery, when the option `ensemble` is its URL.
 * The head names the members of its owner, and a replica without a leader adds an *entry* of its own.
 */
import type { MemberAddress } from '../ensemble/configuration.ts'
import type { DirectoryId, EnsembleId } from '../ids.ts'

/** Where one replica may be reached. Some of its addresses may lead nowhere, or to another replica. */
export interface Registration {
  readonly directoryId: DirectoryId
  readonly addresses: readonly MemberAddress[]
  /** The name of its machine or pod, for messages. */
  readonly hostname?: string | undefined
  /** In the head: true for an observer that follows the leader, but does not answer at its address. */
  readonly isUnreached?: boolean | undefined
  /** In an entry: the schema of the replica's URL, which keeps two services apart before either has written a head (U22). */
  readonly applicationSchema?: string | undefined
}

/** What a lookup does with the registry: nothing, read it, or also keep an entry there. */
export type RegistryUse = 'none' | 'list' | 'search'

export interface Listing {
  /** The lineage in the head. */
  readonly owners: readonly EnsembleId[]
  /** The ensemble that has claimed the head, if any. */
  readonly claimant?: EnsembleId
  /** The members that the head names, the leader first. */
  readonly members: readonly Registration[]
  /** The unreached members of a head that withholds its members until a proof. They may still make contact (U10). */
  readonly withheldUnreached?: readonly DirectoryId[]
  readonly entries: readonly Registration[]
  /** True if a further replica may have an entry, which could not be read. */
  readonly isPartial?: boolean
}
