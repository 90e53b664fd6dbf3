/** A tree with watches that fire once, as on ZooKeeper 3.5. The test decides when each request and each frame arrives. */
import { parentOf } from '@conclave/core/internal'
import { wireErrors } from '@conclave/zookeeper'
import { settle, type Asked, type ScriptedWorld } from './scripted-world.ts'

interface Znode {
  readonly czxid: number
  readonly mzxid: number
  readonly cversion: number
}

type EventType = Parameters<ScriptedWorld['event']>[0]

export class OlderServer {
  readonly znodes = new Map<string, Znode>([['/', { czxid: 0, mzxid: 0, cversion: 0 }]])
  readonly #world: ScriptedWorld
  readonly #requests: Asked[] = []
  /** Answers and events in flight to the client. */
  readonly #frames: (() => void)[] = []
  readonly #dataWatches = new Set<string>()
  readonly #childWatches = new Set<string>()
  #zxid = 0

  constructor(world: ScriptedWorld) {
    this.#world = world
  }

  /** Creates the znode, or sets it. Does nothing without its parent. */
  write(path: string): void {
    if (!this.znodes.has(parentOf(path))) return
    const former = this.znodes.get(path)
    const mzxid = (this.#zxid += 1)
    this.znodes.set(path, { czxid: mzxid, cversion: 0, ...former, mzxid })
    this.#fire(former === undefined ? 'created' : 'changed', path, this.#dataWatches)
    if (former === undefined) this.#onChildren(parentOf(path))
  }

  /** Deletes the znode with everything below it, if it exists. */
  delete(path: string): void {
    if (!this.znodes.has(path)) return
    for (const child of this.#childrenOf(path)) this.delete(child)
    this.#zxid += 1
    this.znodes.delete(path)
    this.#fire('deleted', path, this.#dataWatches, this.#childWatches)
    this.#onChildren(parentOf(path))
  }

  /** Answers the next request. Returns false if there is none. */
  serve(): boolean {
    this.#requests.push(...this.#world.take())
    const request = this.#requests.shift()
    if (request !== undefined) this.#frames.push(this.#answer(request))
    return request !== undefined
  }

  /** Lets the next frame arrive. Returns false if there is none. */
  deliver(): boolean {
    const frame = this.#frames.shift()
    frame?.()
    return frame !== undefined
  }

  /** Answers and delivers everything. */
  async drain(): Promise<void> {
    while (this.serve() || this.deliver()) await settle()
  }

  #answer({ xid, opcode, body }: Asked): () => void {
    const path = body.string() ?? ''
    const znode = this.znodes.get(path)
    const [world, zxid] = [this.#world, this.#zxid]
    const watches = opcode === 'getChildren2' ? this.#childWatches : this.#dataWatches
    if (body.bool() && (znode !== undefined || opcode === 'exists')) watches.add(path)
    if (znode === undefined) return () => world.reply(xid, zxid, wireErrors.noNode)
    if (opcode === 'exists') return () => world.replyStat(xid, zxid, znode)
    if (opcode === 'getData') return () => world.replyData(xid, zxid, '', znode)
    const names = this.#childrenOf(path).map((child) => child.slice(path.length + 1))
    return () => world.replyChildren(xid, zxid, names, znode)
  }

  #childrenOf(path: string): string[] {
    return [...this.znodes.keys()].filter((one) => one !== '/' && parentOf(one) === path)
  }

  #onChildren(path: string): void {
    const znode = this.znodes.get(path) as Znode
    this.znodes.set(path, { ...znode, cversion: znode.cversion + 1 })
    this.#fire('childrenChanged', path, this.#childWatches)
  }

  #fire(type: EventType, path: string, ...tables: readonly Set<string>[]): void {
    if (!tables.map((watches) => watches.delete(path)).includes(true)) return
    this.#frames.push(() => this.#world.event(type, path, -1))
  }
}
