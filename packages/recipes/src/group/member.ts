/** The details of a group member, and their JSON encoding in its znode. */
import { TextDecoder } from 'node:util'
import type { ReadResult, Zxid } from '@conclave/core'
import { protocolVersion } from '@conclave/core/internal'
import { badOption, checkOptions } from '@conclave/runtime'
import { decodeJson, jsonFields } from '../support/encoding/json-text.ts'

/** What a member tells the others about itself. */
export interface MemberDetails {
  /** A name for people, such as that of the host. Default: none. */
  readonly name?: string | undefined
  /** Where the others can reach it, such as `http://10.0.0.7:8080`. Default: none. */
  readonly address?: string | undefined
  /** The version of its program. Default: none. */
  readonly version?: string | undefined
  /** Its share of work, relative to the others, from 0 to 1,000,000. With 0 it gets none. Default: 1. */
  readonly weight?: number | undefined
  /** Any other value that a map can hold. Default: nothing. */
  readonly data?: unknown
}

/** A member that is present. */
export interface Member extends MemberDetails {
  /** The id of the member: a new one for each time that it joins. */
  readonly id: string
  /** The id of the session that it is a member with. */
  readonly session: string
  /** Its share of work, relative to the others. */
  readonly weight: number
  /** When it joined, by the leader's clock, in ms since 1970. */
  readonly joinedMs: number
  /** The zxid with which it joined. An older member has a lower one. */
  readonly joinedAt: Zxid
}

const maxWeight = 1_000_000
/** The limit is the most that a znode can ever hold. */
const dataDestination = {
  what: 'the data of a member',
  maxBytes: 2 ** 25,
  remedy: 'store it elsewhere',
}
const keys = ['name', 'address', 'version', 'weight', 'data'] as const

/** Returns the value if it can be a weight, or throws `BAD_OPTION`. */
export function checkWeight(weight: unknown): number {
  if (typeof weight === 'number' && weight >= 0 && weight <= maxWeight) return weight
  throw badOption('weight', weight, `expected a number from 0 to ${maxWeight.toLocaleString('en')}`)
}

/** Returns the data of a member's znode. Throws `BAD_OPTION` for invalid details, and like `encodeJson` for their `data`. */
export function encodeMember(details: MemberDetails): string {
  checkOptions(details, keys, 'a member')
  const { name, address, version, weight = 1 } = details
  for (const [key, value] of Object.entries({ name, address, version })) {
    if (value !== undefined && typeof value !== 'string') {
      throw badOption(key, value, 'expected a string, or leave it out')
    }
  }
  const [data, exactData] = jsonFields(details.data, dataDestination)
  return JSON.stringify({
    name,
    address,
    version,
    weight: checkWeight(weight),
    data,
    exactData,
    protocol: protocolVersion,
  })
}

/** Returns the version of the protocol that a member's process speaks; 0 if it does not say. */
export function protocolOf({ data }: ReadResult): number {
  try {
    const { protocol } = JSON.parse(new TextDecoder().decode(data)) as { protocol?: unknown }
    return typeof protocol === 'number' ? protocol : 0
  } catch {
    return 0
  }
}

/** Returns the member of a znode, or `undefined` if the znode is something else. `json` is for a reader that passes the member on as JSON. */
export function decodeMember(
  id: string,
  { data: bytes, stat }: ReadResult,
  form: 'exact' | 'json' = 'exact',
): Member | undefined {
  // Members are always ephemeral, so ignore persistent znodes.
  const session = stat.ephemeralOwner
  if (session === undefined) return undefined
  let details: Partial<Record<keyof MemberDetails, unknown>>
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes))
    if (typeof value !== 'object' || value === null) return undefined
    const { data, exactData } = value as { data?: unknown; exactData?: string }
    details = { ...value, data: form === 'json' ? data : decodeJson(data, exactData) }
  } catch {
    return undefined
  }
  const { name, address, version, weight, data } = details
  return {
    id,
    session,
    weight: typeof weight === 'number' && weight >= 0 && weight <= maxWeight ? weight : 1,
    ...(typeof name === 'string' ? { name } : {}),
    ...(typeof address === 'string' ? { address } : {}),
    ...(typeof version === 'string' ? { version } : {}),
    ...(data === undefined ? {} : { data }),
    joinedMs: stat.ctime,
    joinedAt: stat.czxid,
  }
}

/** Returns the members among the children of `folder`, the oldest first. */
export function membersIn(folder: string, znodes: ReadonlyMap<string, ReadResult>): Member[] {
  const found: Member[] = []
  for (const [path, znode] of znodes) {
    if (path.length <= folder.length + 1 || !path.startsWith(`${folder}/`)) continue
    const member = decodeMember(path.slice(folder.length + 1), znode)
    if (member !== undefined) found.push(member)
  }
  return found.sort((a, b) => a.joinedAt - b.joinedAt)
}
