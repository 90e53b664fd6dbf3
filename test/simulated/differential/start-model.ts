/** Returns the model of a peer that has just started. */
import { TreeModel } from '../simulator/src/model/tree-model.ts'
import { blankZnode } from '../simulator/src/model/znode.ts'
import { Model } from './model/model.ts'
import { limits } from './peer.ts'
import { wornSession, wornTimeMs, wornZnodes, wornZxid } from './worn.ts'

export function startModel(peer: 'new' | 'worn'): Model {
  if (peer === 'new') return new Model(limits)
  const znodes = wornZnodes.map(({ createCount, isEphemeral, ...znode }) => ({
    ...{ ...blankZnode, ...znode, data: null, creates: createCount },
    ...{ czxid: wornZxid, mzxid: wornZxid, pzxid: wornZxid },
    ...{ ctime: wornTimeMs, mtime: wornTimeMs },
    owner: isEphemeral ? wornSession.id : 0,
  }))
  const model = new Model(limits, new TreeModel(znodes), wornZxid)
  model.sessions.set(wornSession.id, {
    ...wornSession,
    ...{ identities: [], isHosted: false, abandonedMs: 0, watches: [], writes: [], syncs: [] },
  })
  return model
}
