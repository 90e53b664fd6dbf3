/** Reads the tree, or some subtrees, for the checks of the final state. */
import type { Peer, SharedPeer } from 'conclave'
import { textOfData } from '@conclave/sim'

/** A znode, as a session of the peer reads it. */
export interface ZnodeRead {
  readonly path: string
  readonly value: string
  readonly czxid: number
  readonly mzxid: number
  readonly version: number
  readonly owner: string | null
}

export async function readAll(
  host: Peer | SharedPeer,
  roots: readonly string[] = ['/'],
): Promise<readonly ZnodeRead[]> {
  await using session = await host.session({ timeoutMs: 20_000 })
  await session.sync()
  const found: ZnodeRead[] = []
  const visit = async (path: string): Promise<void> => {
    const { data, stat } = await session.get(path)
    const { czxid, mzxid, version, ephemeralOwner } = stat
    const owner = ephemeralOwner ?? null
    found.push({ path, value: textOfData(data) ?? '', czxid, mzxid, version, owner })
    for (const name of await session.children(path)) {
      await visit(path === '/' ? `/${name}` : `${path}/${name}`)
    }
  }
  for (const root of roots) await visit(root)
  return found
}
