/** The watches of ZooKeeper's clients, as one list that every change searches. Written from ZooKeeper's rules. */
import type { WireWatchMode, WireWatchRestoration, WireWatchType } from '@conclave/core/internal'
import type { Znodes } from '../../simulator/src/model/overlay.ts'
import { isBelow, parentPathOf } from '../../simulator/src/model/paths.ts'

type Table = 'data' | 'child'

interface Registration {
  readonly table: Table
  readonly session: number
  readonly path: string
  readonly mode: 'standard' | 'persistent' | 'recursive'
}

export interface ToldEvent {
  readonly session: number
  readonly type: 'created' | 'deleted' | 'changed' | 'children-changed'
  readonly path: string
}

/** The tables in which each kind of watch is registered. */
const places: Readonly<Record<WireWatchMode, readonly Pick<Registration, 'table' | 'mode'>[]>> = {
  data: [{ table: 'data', mode: 'standard' }],
  child: [{ table: 'child', mode: 'standard' }],
  persistent: [
    { table: 'data', mode: 'persistent' },
    { table: 'child', mode: 'persistent' },
  ],
  recursive: [{ table: 'data', mode: 'recursive' }],
}

export class ZooKeeperWatches {
  #all: Registration[] = []

  add(session: number, path: string, mode: WireWatchMode): void {
    for (const place of places[mode]) {
      const added = { session, path, ...place }
      if (!this.#all.some((one) => isSame(one, added))) this.#all.push(added)
    }
  }

  has(session: number, path: string, type: WireWatchType): boolean {
    return this.#all.some((one) => isOf(one, session, path, type))
  }

  remove(session: number, path: string, type: WireWatchType): boolean {
    const had = this.has(session, path, type)
    this.#all = this.#all.filter((one) => !isOf(one, session, path, type))
    return had
  }

  removeSession(session: number): void {
    this.#all = this.#all.filter((one) => one.session !== session)
  }

  /** Returns the number of paths that a session watches. A path in both tables counts twice. */
  countOf(session: number): number {
    const own = this.#all.filter((one) => one.session === session)
    return new Set(own.map(({ table, path }) => `${table} ${path}`)).size
  }

  onChange(type: 'created' | 'changed' | 'deleted', path: string): ToldEvent[] {
    const data = this.#trigger('data', path).map((session) => ({ session, type, path }))
    if (type === 'changed') return data
    const child = type === 'deleted' ? this.#trigger('child', path) : []
    const more = child
      .filter((session) => !data.some((one) => one.session === session))
      .map((session) => ({ session, type, path }))
    const parent = parentPathOf(path)
    const ofParent = this.#trigger('child', parent).map(
      (session) => ({ session, type: 'children-changed', path: parent }) as const,
    )
    return [...data, ...more, ...ofParent]
  }

  /** Returns what a session has missed since `after`. A watch that has missed nothing is registered again. */
  restore(session: number, restoration: WireWatchRestoration, tree: Znodes): ToldEvent[] {
    const { after, data, exist, child, persistent, recursive } = restoration
    const told: ToldEvent[] = []
    const tell = (type: ToldEvent['type'], path: string): void => {
      told.push({ session, type, path })
    }
    for (const path of data) {
      const znode = tree.get(path)
      if (znode === null) tell('deleted', path)
      else if (znode.mzxid > after) tell('changed', path)
      else this.add(session, path, 'data')
    }
    for (const path of exist) {
      if (tree.get(path) !== null) tell('created', path)
      else this.add(session, path, 'data')
    }
    for (const path of child) {
      const znode = tree.get(path)
      if (znode === null) tell('deleted', path)
      else if (znode.pzxid > after) tell('children-changed', path)
      else this.add(session, path, 'child')
    }
    for (const path of persistent) this.add(session, path, 'persistent')
    for (const path of recursive) this.add(session, path, 'recursive')
    return told
  }

  /** Returns the sessions whose watches in a table fire, and removes the watches that fire only once. */
  #trigger(table: Table, path: string): number[] {
    const fired = this.#all.filter(
      (one) =>
        one.table === table &&
        (one.path === path || (one.mode === 'recursive' && isBelow(path, one.path))),
    )
    this.#all = this.#all.filter((one) => !(fired.includes(one) && one.mode === 'standard'))
    return [...new Set(fired.map(({ session }) => session))]
  }
}

function isSame(a: Registration, b: Registration): boolean {
  const isThere = a.session === b.session && a.path === b.path
  return isThere && a.table === b.table && a.mode === b.mode
}

function isOf(one: Registration, session: number, path: string, type: WireWatchType): boolean {
  if (one.session !== session || one.path !== path) return false
  return (
    type === 'any' ||
    places[type].some(({ table, mode }) => one.table === table && one.mode === mode)
  )
}
