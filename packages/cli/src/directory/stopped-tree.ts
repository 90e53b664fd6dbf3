/** A read-only view of a stopped peer's znodes, loaded from its directory into memory. ACLs are not enforced. */
import type { ReadResult, ScannedZnode, ScanOptions, Stat, ZnodeSource } from 'conclave'
import type { StoppedPeer, StoredZnode } from 'conclave/backup'
import { UsageError } from '../configuration/usage.ts'

/** The read interface that commands use. Both `Session` and `StoppedTree` implement it. */
export interface ZnodeReader extends ZnodeSource {
  get(path: string, limits?: object): Promise<ReadResult>
  find(path: string, limits?: object): Promise<ReadResult | undefined>
  children(path: string, limits?: object): Promise<readonly string[]>
}

export class StoppedTree implements ZnodeReader {
  /** The state loaded from the directory. */
  readonly peer: StoppedPeer

  /** Use `StoppedTree.read` instead. */
  constructor(peer: StoppedPeer) {
    this.peer = peer
  }

  /** Reads the directory. Rejects with `DIR_LOCKED` while a peer uses it. */
  static async read(dir: string): Promise<StoppedTree> {
    const { readDirectory } = await import('conclave/backup')
    return new StoppedTree(await readDirectory(dir))
  }

  async get(path: string): Promise<ReadResult> {
    return this.#at(path)
  }

  async find(path: string): Promise<ReadResult | undefined> {
    return this.peer.find(checked(path))
  }

  async exists(path: string): Promise<Stat | undefined> {
    return this.peer.find(checked(path))?.stat
  }

  async getAcl(path: string): Promise<Pick<StoredZnode, 'acl'>> {
    return this.#at(path)
  }

  async children(path: string): Promise<readonly string[]> {
    return this.peer.children(checked(path)) ?? missing(path)
  }

  async *scan(
    path: string,
    { depth = 'children' }: ScanOptions = {},
  ): AsyncGenerator<ScannedZnode> {
    const { zxid } = this.peer
    const waiting = [{ at: path, level: 0 }]
    const maxLevel = { node: 0, children: 1, subtree: Infinity }[depth]
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      const { at, level } = next
      const { data, stat } = this.#at(at)
      yield { path: at, data, stat, zxid }
      if (level === maxLevel) continue
      const above = at === '/' ? '' : at
      for (const name of this.peer.children(at)?.reverse() ?? []) {
        waiting.push({ at: `${above}/${name}`, level: level + 1 })
      }
    }
  }

  #at(path: string): StoredZnode {
    return this.peer.find(checked(path)) ?? missing(path)
  }
}

function missing(path: string): never {
  throw new Error(`${path} does not exist`)
}

function checked(path: string): string {
  if (path.startsWith('/')) return path
  throw new UsageError(`the path is ${path === '' ? 'empty' : path}: begin it with /`)
}
