/** Checks the members that `open` and `reconfigure` list: each one, and the list as a whole. */
import {
  CoordinationError,
  flawOf,
  isWildcard,
  maxPeerId,
  maxWeight,
  type Member,
  type MemberAddress,
  type PeerId,
} from '@conclave/core/internal'
import {
  badOption,
  hostOption,
  integerOption,
  portOption,
  refuseUnknownKeys,
  requireBag,
  wordOption,
  type Bag,
} from '@conclave/runtime'

/** A peer in the list of an ensemble. */
export interface EnsembleMember {
  /** A number from 1 to 255. It belongs to the peer's directory and never changes. */
  readonly id: number
  /**
   * The host name or IP address that the other peers connect to. In its own list, a peer may have `0.0.0.0`
   * or `::`: it listens there, and the others use the address in their lists.
   */
  readonly host: string
  /** The port that the other peers connect to; from 1 to 65,535. */
  readonly port: number
  /**
   * `voter`: the peer votes in elections and on writes. `observer`: it only receives the data and serves
   * sessions. Default: `voter`.
   */
  readonly role?: 'voter' | 'observer' | undefined
  /**
   * The weight of a voter's vote, from 1 to 65,535. A voter with at least half of the total weight is needed
   * for every write. Default: 1.
   */
  readonly weight?: number | undefined
  /**
   * The group of a voter, from 1 to 255, such as the number of a rack or region. A quorum then needs more than
   * half of the weight in each of more than half of the groups, so two groups are both needed. Give a group
   * to every voter, or to none. Default: no groups.
   */
  readonly group?: number | undefined
  /**
   * The address that is shown to ZooKeeper clients, in `/zookeeper/config` and in `status().members`. Give it
   * to every member or to none, because some clients then use only the addresses that they find there. To
   * open the port itself, give the option `zookeeper` to that peer. Default: none.
   */
  readonly clientAddress?:
    | {
        /** A host name or an IP address. */
        readonly host: string
        /** From 1 to 65,535. */
        readonly port: number
      }
    | undefined
}

const keys = ['id', 'host', 'port', 'role', 'weight', 'group', 'clientAddress']

/** A checked member. */
export type ListedMember = Member & { readonly address: MemberAddress }

/** Checks the option `ensemble` of the peer with the id `ownId`. Throws `BAD_OPTION`. */
export function ensembleOption(value: unknown, ownId: unknown): readonly ListedMember[] {
  if (!Array.isArray(value) || value.length === 0) {
    throw badOption(
      'ensemble',
      value,
      "list every peer as { id, host, port }, or pass 'standalone', or where to discover them: 'dns://name:7000?volumes=true'",
    )
  }
  const members = value.map((one: unknown, index) =>
    memberOption(one, `ensemble[${String(index)}]`, (id) => id === ownId),
  )
  refuseDuplicates(members, (member) => String(member.id), 'id')
  refuseDuplicates(members, ({ address }) => `${address.host}:${String(address.port)}`, 'address')
  if (!members.some((member) => member.role === 'voter')) {
    throw badOption('ensemble', value, "all peers are observers; make at least one a 'voter'")
  }
  const flaw = flawOf(members)
  if (flaw !== null) throw new CoordinationError('BAD_OPTION', `option ensemble: ${flaw}`)
  return members
}

/**
 * Checks one member. `key` names it in errors. `mayBeAnywhere` returns true for a peer that may have a wildcard
 * address, because no peer needs that address to connect to it.
 */
export function memberOption(
  value: unknown,
  key: string,
  mayBeAnywhere: (id: PeerId) => boolean = () => false,
): ListedMember {
  const bag = requireBag(value, `option ${key}`)
  refuseUnknownKeys(bag, keys, `${key}.`)
  const host = hostOption(bag['host'], `${key}.host`)
  const id = peerIdOption(bag['id'], `${key}.id`)
  if (isWildcard(host) && !mayBeAnywhere(id)) {
    throw badOption(
      `${key}.host`,
      host,
      'a wildcard address; use the one that other peers connect to, and put this one into listen.host',
    )
  }
  const address = { host, port: portOption(bag['port'], `${key}.port`) }
  const role = wordOption(bag['role'], `${key}.role`, ['voter', 'observer']) ?? 'voter'
  const placed = { id, role, address, ...clientAddressOption(bag, key) }
  if (role === 'observer') {
    refuseVoterOptions(bag, key)
    return placed
  }
  return { ...placed, ...weightOption(bag, key), ...groupOption(bag, key) }
}

function clientAddressOption({ clientAddress }: Bag, key: string): Pick<Member, 'clientAddress'> {
  if (clientAddress === undefined) return {}
  const name = `${key}.clientAddress`
  const bag = requireBag(clientAddress, `option ${name}`)
  refuseUnknownKeys(bag, ['host', 'port'], `${name}.`)
  const host = hostOption(bag['host'], `${name}.host`)
  return { clientAddress: { host, port: portOption(bag['port'], `${name}.port`) } }
}

function refuseVoterOptions(bag: Bag, key: string): void {
  for (const name of ['weight', 'group']) {
    if (bag[name] === undefined) continue
    const hint = 'an observer counts in no quorum; leave it out, or make the peer a voter'
    throw badOption(`${key}.${name}`, bag[name], hint)
  }
}

function weightOption({ weight }: Bag, key: string): Pick<Member, 'weight'> {
  if (weight === undefined) return {}
  if (weight === 0) {
    const hint = "a voter counts at least 1; leave weight out and pass role: 'observer'"
    throw badOption(`${key}.weight`, weight, hint)
  }
  const bounds = { min: 1, max: maxWeight, what: 'the weight of the vote' }
  return { weight: integerOption(weight, `${key}.weight`, bounds) }
}

function groupOption({ group }: Bag, key: string): Pick<Member, 'group'> {
  if (group === undefined) return {}
  const bounds = { min: 1, max: maxPeerId, what: 'the number of a group' }
  return { group: integerOption(group, `${key}.group`, bounds) }
}

function refuseDuplicates(
  members: readonly ListedMember[],
  nameOf: (member: ListedMember) => string,
  what: string,
): void {
  const seen = new Map<string, number>()
  for (const [index, member] of members.entries()) {
    const name = nameOf(member)
    const before = seen.get(name)
    if (before !== undefined) {
      throw new CoordinationError(
        'BAD_OPTION',
        `option ensemble has the ${what} ${name} twice, at [${String(before)}] and [${String(index)}]: give every peer its own`,
      )
    }
    seen.set(name, index)
  }
}

/** Checks the id of a peer. */
export function peerIdOption(value: unknown, key: string): PeerId {
  return integerOption(value, key, { min: 1, max: maxPeerId, what: 'the id of a peer' })
}
