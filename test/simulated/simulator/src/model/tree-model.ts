/**
 * The tree of znodes with all its versions, so that the state at any zxid can be read later. It shares no
 * code with the core.
 */
import type { Configuration, TreeTxn, Zxid } from '@conclave/core/internal'
import { configPath } from '@conclave/sim'
import { Overlay, type Znodes } from './overlay.ts'
import { parentPathOf } from './paths.ts'
import { blankZnode, int32, type ModelChange, type ModelZnode } from './znode.ts'

interface Version {
  readonly zxid: number
  readonly znode: ModelZnode | null
}

/** The system znodes that every tree starts with. */
const systemZnodes: readonly ModelZnode[] = [
  { ...blankZnode, path: '/' },
  { ...blankZnode, path: '/zookeeper' },
  { ...blankZnode, path: '/zookeeper/quota' },
  {
    ...{ ...blankZnode, path: configPath, version: -1, aversion: -1 },
    acl: [{ permissions: 1, scheme: 'world', id: 'anyone' }],
  },
]

/** Returns how many versions there are up to `zxid`, inclusive. */
function countUpTo(versions: readonly Version[], zxid: number): number {
  let low = 0
  let high = versions.length
  while (low < high) {
    const middle = (low + high) >> 1
    if ((versions[middle] as Version).zxid <= zxid) low = middle + 1
    else high = middle
  }
  return low
}

export class TreeModel implements Znodes {
  readonly #current = new Map<string, ModelZnode>()
  readonly #versions = new Map<string, Version[]>()
  /** For each path, all children that it has ever had. */
  readonly #everChildren = new Map<string, Set<string>>()
  statsPaths: ReadonlySet<string> = new Set()

  /** Creates a tree with the system znodes, and any extra znodes that a test passes in `more`. */
  constructor(more: readonly ModelZnode[] = []) {
    const all = [...systemZnodes, ...more]
    for (const znode of all) {
      // The child count is `creates - deletes`. Initial znodes do not count as creates, so adjust `deletes` instead.
      const isChild = ({ path }: ModelZnode): boolean =>
        path !== '/' && parentPathOf(path) === znode.path
      const deletes = int32(znode.creates - all.filter(isChild).length)
      this.#keep(znode.path, { ...znode, deletes }, 0)
    }
  }

  get(path: string): ModelZnode | null {
    return this.#current.get(path) ?? null
  }

  get size(): number {
    return this.#current.size
  }

  znodes(): IterableIterator<ModelZnode> {
    return this.#current.values()
  }

  /** Returns the znode as it was after `zxid`. */
  at(path: string, zxid: number): ModelZnode | null {
    const versions = this.#versions.get(path) ?? []
    return versions[countUpTo(versions, zxid) - 1]?.znode ?? null
  }

  /** The zxids after `after` that changed the znode or its set of children. */
  *changesOf(path: string, after: number): Generator<number, void, undefined> {
    const versions = this.#versions.get(path) ?? []
    for (let index = countUpTo(versions, after); index < versions.length; index += 1) {
      yield (versions[index] as Version).zxid
    }
  }

  /** Returns the paths of all znodes as of `zxid`. */
  pathsAt(zxid: number): string[] {
    return [...this.#versions.keys()].filter((path) => this.at(path, zxid) !== null)
  }

  /** Returns the paths of the direct children as of `zxid`, in any order. */
  childrenAt(path: string, zxid: number): string[] {
    return [...(this.#everChildren.get(path) ?? [])].filter((one) => this.at(one, zxid) !== null)
  }

  /** Returns the paths of the direct children, in any order. */
  childrenOf(path: string): string[] {
    return [...(this.#everChildren.get(path) ?? [])].filter((one) => this.#current.has(one))
  }

  /** Applies one change of a txn. Returns what watches see of it, if anything. */
  apply(txn: TreeTxn, zxid: Zxid, timeMs: number): ModelChange | null {
    const overlay = new Overlay(this)
    const change = overlay.apply(txn, zxid, timeMs)
    this.statsPaths = overlay.statsPaths
    for (const [path, znode] of overlay.changed) this.#keep(path, znode, zxid)
    return change
  }

  /** Writes a configuration to `/zookeeper/config`, without incrementing the znode's version. */
  configure({ members }: Pick<Configuration, 'members'>, zxid: Zxid, timeMs: number): ModelChange {
    let text = ''
    for (const { id, role, address } of members) {
      text += `server.${id}=`
      if (address !== undefined) {
        const elections = address.port === 65_535 ? 65_534 : address.port + 1
        text += `${address.host}:${address.port}:${elections}:`
      }
      text += role === 'observer' ? 'observer\n' : 'participant\n'
    }
    const voters = members.filter(({ role }) => role === 'voter')
    if (voters.some(({ weight = 1, group = 0 }) => weight > 1 || group > 0)) {
      const groups = new Set(voters.map(({ group = 1 }) => group))
      for (const one of [...groups].sort((a, b) => a - b)) {
        const ids = voters.filter(({ group = 1 }) => group === one).map(({ id }) => id)
        text += `group.${one}=${ids.join(':')}\n`
      }
      for (const { id, weight = 1 } of voters) text += `weight.${id}=${weight}\n`
    }
    text += `version=${zxid.toString(16)}`
    const data = Uint8Array.from(text, (letter) => letter.charCodeAt(0))
    const old = this.get(configPath) ?? blankZnode
    const znode = { ...old, data, mzxid: zxid, mtime: timeMs }
    this.#keep(configPath, znode, zxid)
    return { type: 'changed', path: configPath, zxid, znode }
  }

  #keep(path: string, znode: ModelZnode | null, zxid: number): void {
    if (znode === null) this.#current.delete(path)
    else this.#current.set(path, znode)
    const versions = this.#versions.get(path)
    if (versions !== undefined) {
      versions.push({ zxid, znode })
      return
    }
    this.#versions.set(path, [{ zxid, znode }])
    if (path === '/') return
    const siblings = this.#everChildren.get(parentPathOf(path))
    if (siblings === undefined) this.#everChildren.set(parentPathOf(path), new Set([path]))
    else siblings.add(path)
  }
}
