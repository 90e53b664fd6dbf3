/** Compares the whole state of core and model: every znode by its path, every session by its id. */
import { isDeepStrictEqual } from 'node:util'
import { statOf, type Replica, type SessionId } from '@conclave/core/internal'
import { ephemeralsOf } from '../simulator/src/model/overlay.ts'
import type { TreeModel } from '../simulator/src/model/tree-model.ts'
import { statOf as modelStatOf } from '../simulator/src/model/znode.ts'
import { compare } from './difference.ts'
import { childNamesOf } from './model/reads.ts'

type State = Readonly<Record<string, unknown>>

/** As much of a model as is compared. Only live sessions belong here. */
interface ComparedModel {
  readonly tree: TreeModel
  readonly sessions: {
    values(): Iterable<{
      readonly id: number
      readonly timeoutMs: number
      readonly lastRequestId: number
    }>
  }
}

/** Throws the first difference between the znodes and sessions of both. */
export function compareStates(replica: Replica, model: ComparedModel): void {
  const [core, expected] = [stateOfCore(replica), stateOfModel(model)]
  if (isDeepStrictEqual(core, expected)) return
  for (const part of Object.keys({ ...expected, ...core })) {
    compare(`the state of ${part}`, core[part], expected[part])
  }
}

function stateOfCore({ tree, sessions }: Replica): State {
  const state: Record<string, unknown> = {}
  for (const znode of tree.znodes()) {
    const { path, data, createCount, reap, acl } = znode
    const [stat, children] = [statOf(znode), tree.childrenOf(path)]
    state[path] = { data, stat, createCount, reap, acl, children }
  }
  for (const { id, timeoutMs, lastRequestId } of sessions.sessions()) {
    const ephemerals = [...sessions.ephemeralsOf(id)].sort()
    state[`session ${id.toString(16)}`] = { timeoutMs, lastRequestId, ephemerals }
  }
  return state
}

function stateOfModel({ tree, sessions }: ComparedModel): State {
  const state: Record<string, unknown> = {}
  for (const znode of tree.znodes()) {
    const { path, data, creates, reap, acl } = znode
    const [stat, children] = [modelStatOf(znode), childNamesOf(tree, path)]
    state[path] = { data, stat, createCount: creates, reap, acl, children }
  }
  for (const { id, timeoutMs, lastRequestId } of sessions.values()) {
    const ephemerals = ephemeralsOf(tree, id as SessionId).sort()
    state[`session ${id.toString(16)}`] = { timeoutMs, lastRequestId, ephemerals }
  }
  return state
}
