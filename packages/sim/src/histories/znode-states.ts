/**
 * The sequential model for the linearizability check, which searches for an order of client calls that explains their
 * results. A state has the existence, version, data and owner of each znode in one group (a few znodes that are checked
 * together). `perform` applies one action to a state.
 *
 * States are interned as numbers, so that the search can cheaply remember which it has visited.
 */
import type { SearchModel } from './order-search.ts'
import type { Value } from './entry.ts'

/** The pseudo-owner of container and TTL znodes, which the ensemble itself deletes. */
export const reaper = 'the reaper'

/** A znode: the index of its path. */
type Key = number

/** One condition, change or observation of an operation. An operation has a list of them. */
export type Action =
  | { readonly type: 'create'; readonly key: Key; readonly value: Value; readonly owner: string }
  /** Creates a missing parent. */
  | { readonly type: 'ensure'; readonly key: Key }
  /** `expected` is the required version, or `null` for any. `made` is the resulting version, or `null` if unknown. */
  | {
      readonly type: 'set'
      readonly key: Key
      readonly value: Value
      readonly expected: number | null
      readonly made: number | null
    }
  | {
      readonly type: 'delete'
      readonly key: Key
      readonly expected: number | null
      /** The children of the znode, as far as they are in the group. */
      readonly children: readonly Key[]
    }
  | {
      readonly type: 'delete-all'
      readonly root: Key
      readonly below: readonly Key[]
      readonly expected: number | null
    }
  /** The end of a session: deletes the znode if it is an ephemeral of that session. */
  | { readonly type: 'orphan'; readonly key: Key; readonly owner: string }
  /** Deletes a container or a znode with a TTL, unless it has children in the group. */
  | { readonly type: 'reap'; readonly key: Key; readonly children: readonly Key[] }
  /** A client saw that the znode exists. A field is `undefined` if the answer does not contain it. */
  | {
      readonly type: 'seen'
      readonly key: Key
      readonly version: number | undefined
      readonly value: Value | undefined
    }
  /** A client saw that the znode does not exist, or that it is ephemeral. */
  | { readonly type: 'absent' | 'seen-ephemeral'; readonly key: Key }
  /** A version check failed: the znode exists, and its version is not `version`. */
  | { readonly type: 'other-version'; readonly key: Key; readonly version: number }

export interface ZnodeState {
  readonly version: number
  readonly value: Value
  readonly owner: string
}

/** The state of each znode, by key; `null` if it does not exist. */
export type ZnodeStates = readonly (ZnodeState | null)[]

/** Changes `znodes`. Returns false if the action is impossible. */
function perform(action: Action, znodes: (ZnodeState | null)[]): boolean {
  const key = action.type === 'delete-all' ? action.root : action.key
  const old = znodes[key] ?? null
  switch (action.type) {
    case 'create':
      znodes[key] = { version: 0, value: action.value, owner: action.owner }
      return old === null
    case 'ensure':
      znodes[key] = old ?? { version: 0, value: null, owner: '' }
      return true
    case 'set': {
      if (old === null || !fits(action.expected, old.version)) return false
      if (!fits(action.made, old.version + 1)) return false
      znodes[key] = { ...old, version: old.version + 1, value: action.value }
      return true
    }
    case 'delete':
      if (old === null || !fits(action.expected, old.version)) return false
      znodes[key] = null
      return action.children.every((child) => (znodes[child] ?? null) === null)
    case 'delete-all':
      if (old === null || !fits(action.expected, old.version)) return false
      for (const one of [key, ...action.below]) znodes[one] = null
      return true
    case 'orphan':
      if (old?.owner === action.owner) znodes[key] = null
      return true
    case 'reap':
      if (old?.owner !== reaper) return true
      if (action.children.every((child) => (znodes[child] ?? null) === null)) znodes[key] = null
      return true
    case 'seen':
      return (
        old !== null &&
        (action.version === undefined || action.version === old.version) &&
        (action.value === undefined || action.value === old.value)
      )
    case 'absent':
      return old === null
    case 'seen-ephemeral':
      return old !== null && old.owner !== '' && old.owner !== reaper
    case 'other-version':
      return old !== null && old.version !== action.version
  }
}

function fits(wanted: number | null, version: number): boolean {
  return wanted === null || wanted === version
}

/** Returns the state after all actions, or `null` if one of them is impossible. */
export function performAll(actions: readonly Action[], znodes: ZnodeStates): ZnodeStates | null {
  const changed = [...znodes]
  for (const action of actions) if (!perform(action, changed)) return null
  return changed
}

/** Returns true if the action changes nothing. */
export function isObservation(action: Action): boolean {
  switch (action.type) {
    case 'seen':
    case 'absent':
    case 'seen-ephemeral':
    case 'other-version':
      return true
    default:
      return false
  }
}

/** The states that operations can lead to. States that differ only in data that no client has read count as one. */
export class ZnodeModel implements SearchModel {
  readonly initial: number
  readonly #operations: readonly (readonly Action[])[]
  readonly #readValues = new Set<Value>()
  readonly #numbers = new Map<string, number>()
  readonly #states: ZnodeStates[] = []
  /** The state after an operation, by `state * operations + operation`. */
  readonly #steps = new Map<number, number>()

  constructor(initial: ZnodeStates, operations: readonly (readonly Action[])[]) {
    this.#operations = operations
    for (const action of operations.flat()) {
      if (action.type === 'seen' && action.value !== undefined) this.#readValues.add(action.value)
    }
    this.initial = this.#numberOf(initial)
  }

  step(state: number, operation: number): number {
    const key = state * this.#operations.length + operation
    const known = this.#steps.get(key)
    if (known !== undefined) return known
    const after = performAll(this.#operations[operation] ?? [], this.#states[state] ?? [])
    const number = after === null ? -1 : this.#numberOf(after)
    this.#steps.set(key, number)
    return number
  }

  #numberOf(znodes: ZnodeStates): number {
    let key = ''
    for (const znode of znodes) {
      if (znode === null) key += '-|'
      else {
        const { version, value, owner } = znode
        const shown = this.#readValues.has(value) ? JSON.stringify(value) : ''
        key += `${version}:${owner}:${shown}|`
      }
    }
    const known = this.#numbers.get(key)
    if (known !== undefined) return known
    this.#states.push(znodes)
    this.#numbers.set(key, this.#states.length - 1)
    return this.#states.length - 1
  }
}
