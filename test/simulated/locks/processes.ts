/** The processes that take locks. Each has sessions of one kind, and can be blocked, cut off, or deaf to the lock table. */
import type { LockLine } from '@conclave/core/internal'
import type { Session } from 'conclave'
import { WireSessions } from '../recipes/wire-sessions.ts'
import type { World } from './world.ts'

/** `port` sessions outlive every peer, and `socket` sessions the restarts of their own. */
export type ProcessKind = 'embedded' | 'socket' | 'port'

export class Process {
  readonly id: number
  readonly kind: ProcessKind
  readonly #world: World
  readonly #wires: WireSessions | undefined
  /** While the process is deaf: what the lock table and it would have told each other. */
  #held: (() => void)[] | undefined

  /** `id` also names the machine of its own peer. */
  constructor(world: World, id: number, kind: ProcessKind) {
    this.id = id
    this.kind = kind
    this.#world = world
    this.#wires = kind === 'embedded' ? undefined : new WireSessions(world, kind)
  }

  /** Opens a session as soon as that is possible. Without `knowsTable`, its locks are znodes, as before a switch. */
  async connect(knowsTable = true): Promise<Session> {
    for (;;) {
      const opening = async (): Promise<Session> =>
        this.#wires?.connect(this.id) ??
        this.#world.machine(this.id).peer.session({ timeoutMs: 20_000 })
      const session = await opening().catch(() => undefined)
      if (session !== undefined)
        return withLine(session, knowsTable ? this.#muffled(session.locks!) : undefined)
      await this.#world.clock.sleep(100)
    }
  }

  /** Stops its event loop or its network. Returns the function that ends this. */
  stop(part: 'process' | 'network'): (() => void) | undefined {
    const clock = this.#wires?.clocksOf(this.id)[part]
    if (clock?.isPaused !== false) return undefined
    clock.pause()
    return () => clock.resume()
  }

  /** Its session lives and writes, but it neither hears nor answers the lock table, as when `onAppStall: 'keep'` applies. */
  deafen({ forgets = false } = {}): (() => void) | undefined {
    if (this.#held !== undefined) return undefined
    const held: (() => void)[] = (this.#held = [])
    return () => {
      this.#held = undefined
      for (const act of forgets ? [] : held) act()
    }
  }

  #muffled(line: LockLine): LockLine {
    const pass = (act: () => void): void => {
      if (this.#held === undefined) act()
      else this.#held.push(act)
    }
    return overriding(line, {
      send: (batch) => pass(() => line.send(batch)),
      listen: (listener) =>
        line.listen({
          onConnected: () => pass(() => listener.onConnected()),
          onNotices: (notices) => pass(() => listener.onNotices(notices)),
        }),
    })
  }
}

function withLine(session: Session, locks: LockLine | undefined): Session {
  return overriding(session, { locks })
}

function overriding<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get(_, key) {
      if (Object.hasOwn(members, key)) return Reflect.get(members, key)
      const value: unknown = Reflect.get(target, key)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}
