/**
 * The entries of a registry: `replicas/<run>-<count>`, each one line of JSON with a `Registration`. A replica renews its entry
 * under the next count. So a key that stays is that of a dead replica, and no two clocks are ever compared.
 *
 * Every method rejects with the errors of the object store.
 */
import type { Listing, Registration } from '@conclave/core/internal'
import type { Archive } from './archive.ts'
import { isRegistration } from './registration.ts'

export const entriesFolder = 'replicas/'
const entryKey = /^replicas\/[\da-f]+-\d+$/
/** An entry is deleted by a replica that has listed it for this long. */
const expiryMs = 30_000
/** An ensemble has at most 255 members. Further entries are seen once the first have expired. */
const maxEntryCount = 256
const maxEntryBytes = 8_192

export class Registry {
  readonly #archive: Archive
  /** The content of the listed keys, which never changes. `null` if it is not a registration, and `undefined` until it could be read. */
  #contents = new Map<string, Registration | null | undefined>()
  #listedSinceMs = new Map<string, number>()
  /** The listed keys whose replicas may use the original of this database (U16). A living one renews its entry here. */
  #inherited = new Set<string>()
  /** The withheld members of an unproven head. They are kept here, because a claim writes the head without them. */
  #unproven: readonly Registration[] = []

  constructor(archive: Archive) {
    this.#archive = archive
  }

  /** Returns the key of the new entry, and its write. */
  add(runId: number, count: number, own: Registration): readonly [string, Promise<void>] {
    const key = `${entriesFolder}${runId.toString(16)}-${count}`
    return [key, this.#archive.place.put(key, Buffer.from(`${JSON.stringify(own)}\n`))]
  }

  /** Reads the head and the entries. With `nowMs`, it also deletes those that have expired. `isRefused`: the head is not for this process. */
  async read(nowMs?: number): Promise<Listing & { readonly isRefused?: true }> {
    const [reading, entries] = await Promise.all([this.#archive.readHead(), this.#entries(nowMs)])
    const { head } = reading
    const { cause, members = [] } = (reading.head && reading.withheld) ?? {}
    if (cause !== 'unproven') this.#unproven = []
    else if (members.length > 0) this.#unproven = members
    const unreached = this.#unproven.filter(({ isUnreached }) => isUnreached === true)
    const contents = [...this.#contents.values()]
    const isPartial = contents.includes(undefined) || contents.length === maxEntryCount
    // Even the profile of an earlier epoch is worth a try, because it names each directory.
    return {
      owners: head?.lineage ?? [],
      ...(head && head.claimant !== 0 && { claimant: head.claimant }),
      members: head?.profile?.members ?? [],
      ...(unreached.length > 0 && { withheldUnreached: unreached.map((one) => one.directoryId) }),
      // The entries in a copy of a bucket lead to the original's replicas too.
      entries: cause === 'refused' || cause === 'unproven' ? [] : entries,
      isPartial,
      ...(cause === 'refused' && { isRefused: true }),
    }
  }

  /** Deletes the expired entries, and returns the keys of the others. */
  async sweep(nowMs: number): Promise<readonly string[]> {
    const before = this.#listedSinceMs
    // After a failure, every entry gets its whole time again: its replica could not renew it either.
    this.#listedSinceMs = new Map()
    const live: string[] = []
    for (const key of await this.#keys()) {
      const sinceMs = before.get(key) ?? nowMs
      const isLive = nowMs - sinceMs < expiryMs
      // A key that cannot be deleted stays expired. Retention reports a missing permission.
      this.#listedSinceMs.set(key, isLive ? sinceMs : -Infinity)
      if (isLive) live.push(key)
      else if (sinceMs > -Infinity) this.#archive.place.delete(key).catch(() => undefined)
    }
    return live
  }

  async #keys(): Promise<readonly string[]> {
    const objects = await this.#archive.place.list(entriesFolder, maxEntryCount)
    const entries = objects.filter(({ key, bytes }) => entryKey.test(key) && bytes <= maxEntryBytes)
    this.#inherited = new Set(entries.flatMap(({ key, isInherited }) => (isInherited ? key : [])))
    return entries.slice(0, maxEntryCount).map(({ key }) => key)
  }

  async #entries(nowMs: number | undefined): Promise<readonly Registration[]> {
    const keys = await (nowMs === undefined ? this.#keys() : this.sweep(nowMs))
    const read = async (key: string): Promise<[string, Registration | null | undefined]> => {
      // Its replica may live, so the listing counts as partial, and removes no member (U2).
      if (this.#inherited.has(key)) return [key, undefined]
      const known = this.#contents.get(key)
      if (known !== undefined) return [key, known]
      // One entry that cannot be read must not hide the others.
      return [key, await this.#archive.place.get(key).then(parse, () => undefined)]
    }
    this.#contents = new Map(await Promise.all(keys.map(read)))
    const entries = [...this.#contents.values()].flatMap((one) => one ?? [])
    // For a moment, a replica has both its old entry and its new one.
    return [...new Map(entries.map((one) => [JSON.stringify(one), one])).values()]
  }
}

function parse(bytes: Uint8Array | null): Registration | null | undefined {
  // Its replica may have renewed it since the listing.
  if (bytes === null) return undefined
  try {
    const parsed: unknown = JSON.parse(Buffer.from(bytes).toString())
    return isRegistration(parsed) ? parsed : null
  } catch {
    return null
  }
}
