/** What a read must return: a value, or the code of its refusal. */
import type { AclEntry, Identity, Stat } from '@conclave/core/internal'
import { mayDo, openList } from '../../simulator/src/model/access.ts'
import type { TreeModel } from '../../simulator/src/model/tree-model.ts'
import { statOf } from '../../simulator/src/model/znode.ts'

export type Reading =
  | { readonly code: string }
  | {
      readonly data?: Uint8Array | null
      readonly stat?: Stat
      readonly children?: readonly string[]
      readonly acl?: readonly AclEntry[]
    }
  | undefined

export function read(
  tree: TreeModel,
  kind: 'get' | 'find' | 'exists' | 'children' | 'acl',
  path: string,
  identities: readonly Identity[],
): Reading {
  const znode = tree.get(path)
  if (znode === null) {
    return kind === 'find' || kind === 'exists' ? undefined : { code: 'NO_NODE' }
  }
  const { data, acl } = znode
  const list = acl ?? openList
  const isAdmin = mayDo('admin', acl, identities)
  const isReader = mayDo('read', acl, identities)
  if (!isReader && !(kind === 'acl' && isAdmin)) return { code: 'NO_AUTH' }
  const stat = statOf(znode)
  switch (kind) {
    case 'get':
    case 'find':
      return { data, stat }
    case 'exists':
      return { stat }
    case 'children':
      return { children: childNamesOf(tree, path), stat }
    case 'acl':
      return { acl: isAdmin ? list : mask(list), stat }
  }
}

/** Returns the names of the children, sorted. */
export function childNamesOf(tree: TreeModel, path: string): string[] {
  return tree
    .childrenOf(path)
    .map((child) => child.slice(child.lastIndexOf('/') + 1))
    .sort()
}

/** Hides the hashes of passwords from a session that may not change the list. */
function mask(acl: readonly AclEntry[]): readonly AclEntry[] {
  return acl.map((entry) =>
    entry.scheme === 'digest' ? { ...entry, id: entry.id.replace(/:.*/, ':x') } : entry,
  )
}
