/** The head of an archive as bytes: one line of JSON, with the number of its format. */
import { isZxid, type Chain, type Head } from '@conclave/core/internal'
import { isRecord } from '@conclave/runtime'
import { isRegistration } from './registration.ts'

export const headKey = 'head'
const headFormat = 1

/** A head that no version has written like this. */
export class CorruptHead extends Error {
  override readonly name = 'CorruptHead'
  /** Lets an operator's command replace it. */
  readonly version: string

  constructor(version: string) {
    super(
      'its head is corrupt: delete it if the service runs. Otherwise choose a time with `conclave backups rewind`, or run `conclave backups reset`',
    )
    this.version = version
  }
}

export function encodeHead(head: Head): Uint8Array {
  return Buffer.from(`${JSON.stringify({ format: headFormat, ...head })}\n`)
}

/** Throws `CorruptHead`, or an error for a newer format. */
export function decodeHead(bytes: Uint8Array, version: string): Head {
  let parsed: unknown
  try {
    parsed = JSON.parse(Buffer.from(bytes).toString())
  } catch {
    throw new CorruptHead(version)
  }
  const { format, ...head } = (parsed ?? {}) as Head & { format?: unknown; finalAt?: unknown }
  // A stored head of 0.10.0 may have it, and it must not outlast the head's version.
  delete head.finalAt
  if (typeof format === 'number' && format > headFormat) {
    throw new Error(
      `it has format ${format}, and this version of Conclave reads ${headFormat}: use the version that wrote it`,
    )
  }
  if (format !== headFormat || !isHead(head)) throw new CorruptHead(version)
  // The profile only shortens or lengthens waits, so a head is usable without it.
  // Without the pairing, it gives no casting vote until a leader has drawn a new nonce.
  // Without the starts, each chain counts from the time in its name.
  const { profile, pairing, starts, ...rest } = head
  return {
    ...rest,
    ...(isProfile(profile) && { profile }),
    ...(isPairing(pairing) && { pairing }),
    ...(Array.isArray(starts) && starts.every(isStart) && { starts }),
  }
}

function isStart(start: unknown): boolean {
  if (!isRecord(start)) return false
  const { id, fromMs, undoMs = 0 } = start
  return (
    typeof id === 'string' && [fromMs === null ? 0 : fromMs, undoMs].every(Number.isSafeInteger)
  )
}

function isPairing(pairing: unknown): boolean {
  if (!isRecord(pairing)) return false
  const { ensembleId, nonce, vote, alias } = pairing
  const isVote = (one: unknown): boolean =>
    isRecord(one) &&
    [one['from'], one['upTo']].every(Number.isSafeInteger) &&
    [one['headId'], one['directoryId']].every((text) => typeof text === 'string')
  const isAlias = (one: unknown): boolean =>
    isRecord(one) &&
    Number.isSafeInteger(one['version']) &&
    /^\w{1,32}$/.test(String(one['origin']))
  return (
    [ensembleId, nonce].every(Number.isSafeInteger) &&
    (vote === undefined || isVote(vote)) &&
    (alias === undefined || isAlias(alias))
  )
}

function isProfile(profile: unknown): boolean {
  if (!isRecord(profile)) return false
  const { epoch, replicaCount, holdMs = 0, graceMs = 0, fingerprints, members = [], site } = profile
  if (site !== undefined && !(isRecord(site) && typeof site['name'] === 'string')) return false
  if (profile['environment'] !== undefined && !isEnvironment(profile['environment'])) return false
  if (!Array.isArray(members) || !members.every(isRegistration)) return false
  return (
    [epoch, replicaCount, holdMs, graceMs].every(Number.isSafeInteger) &&
    Array.isArray(fingerprints)
  )
}

function isEnvironment(environment: unknown): boolean {
  if (!isRecord(environment)) return false
  const { platform, id, preview } = environment
  return [platform, id, preview].every((text) => typeof text === 'string')
}

function isHead({
  service,
  name,
  generation,
  counter,
  lineage,
  epoch,
  claimant,
  sessionMs,
  isClosed,
  chain,
  uploader,
  moves = 0,
  movedTo,
}: Head): boolean {
  const numbers = [service, generation, counter, epoch, claimant, sessionMs, uploader, moves]
  return (
    Array.isArray(lineage) &&
    [...numbers, ...(lineage as unknown[])].every(Number.isSafeInteger) &&
    (name === null || typeof name === 'string') &&
    typeof isClosed === 'boolean' &&
    (movedTo === undefined || isRecord(movedTo)) &&
    (chain === null || (isRecord(chain) && isChain(chain)))
  )
}

function isChain({ id, generation, end, upToMs, runCount, logBytes }: Chain): boolean {
  const numbers = [generation, upToMs, runCount, logBytes]
  return /^[\w.-]+$/.test(id) && isRecord(end) && isZxid(end.last) && numbers.every(Number.isFinite)
}
