/**
 * The znodes that every tree has from the start, as in ZooKeeper: the root and some below
 * `/zookeeper`. No txn creates them, so their parents have children but a count of creates of 0. No
 * request can delete them. Other znodes below `/zookeeper` are ordinary.
 *
 * `/zookeeper/config` holds the configuration in force, as text. Its version and aversion are -1.
 * Every session may read it, and none may change it.
 */
import { anyone, permissions, type Acl } from '../access/acl.ts'
import {
  countAlike,
  formatAddress,
  type Configuration,
  type Member,
  type MemberAddress,
} from '../ensemble/configuration.ts'
import { noSession } from '../ids.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import { neverReaped } from './reapables.ts'
import type { ZnodeRecord } from './snapshot.ts'

export const configPath = '/zookeeper/config'

const readOnly: Acl = [{ permissions: permissions.read, ...anyone }]

/** Parents first. */
const paths = ['/', '/zookeeper', '/zookeeper/quota', configPath]

/** Returns true for a znode that no request can delete. */
export function isSystemPath(path: string): boolean {
  return paths.includes(path)
}

/** Returns the records of a new tree, parents first. */
export function systemRecords(): ZnodeRecord[] {
  return paths.map((path) => {
    const version = path === configPath ? -1 : 0
    return {
      path,
      data: new Uint8Array(),
      czxid: zeroZxid,
      mzxid: zeroZxid,
      pzxid: zeroZxid,
      ctime: 0,
      mtime: 0,
      version,
      createCount: 0,
      aversion: version,
      ephemeralOwner: noSession,
      reap: neverReaped,
      acl: path === configPath ? readOnly : null,
    }
  })
}

/**
 * Formats a member's address as `host:quorumPort:electionPort:`. ZooKeeper clients require two different ports. A
 * member has only one, so the election port is made up: port + 1, or port - 1 for 65,535.
 */
function addressText(address: MemberAddress): string {
  const { port } = address
  const election = port < 65_535 ? port + 1 : port - 1
  return `${formatAddress(address)}:${String(election)}:`
}

/**
 * Returns the text of `/zookeeper/config`: a line for each member, groups and weights if there are
 * any, then the txn that put the configuration in force, which is also the znode's mzxid.
 */
export function configurationText({ members }: Configuration, zxid: Zxid): Uint8Array {
  const lines = members.map(({ id, role, address, clientAddress: of }) => {
    const place = address === undefined ? '' : addressText(address)
    const clients = of === undefined ? '' : `;${formatAddress(of)}`
    return `server.${String(id)}=${place}${role === 'voter' ? 'participant' : 'observer'}${clients}\n`
  })
  const text = `${lines.join('')}${groupsText(members)}version=${zxid.toString(16)}`
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0))
}

/**
 * Formats groups and weights as ZooKeeper does. It has no weights without groups, so voters without
 * a group are put into group 1.
 */
function groupsText(members: readonly Member[]): string {
  if (countAlike(members)) return ''
  const voters = members.filter(({ role }) => role === 'voter')
  const groups = new Map<number, number[]>()
  for (const { id, group = 1 } of voters) groups.set(group, [...(groups.get(group) ?? []), id])
  const inOrder = [...groups].sort(([a], [b]) => a - b)
  const groupLines = inOrder.map(([group, ids]) => `group.${String(group)}=${ids.join(':')}\n`)
  const weightLines = voters.map(({ id, weight = 1 }) => `weight.${String(id)}=${String(weight)}\n`)
  return [...groupLines, ...weightLines].join('')
}
