/** A peer whose event loop was paused while messages arrived in its sockets. */
import type { Message, PeerId } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { HeldWorld } from './local/held-world.ts'

interface Mail {
  readonly from: PeerId
  readonly to: PeerId
  readonly messages: readonly Message[]
}

const ids = [1, 2, 3]
const ensemble = ids.map((id) => ({ id, host: '127.0.0.1', port: 7_000 + id }))

/** Three peers. The test decides when their event loops turn, and when their sockets are read. */
class HeldEnsemble {
  readonly worlds: readonly HeldWorld[]
  #mail: Mail[] = []

  constructor() {
    this.worlds = ids.map((id) => this.#start(id))
    for (const [index, world] of this.worlds.entries()) {
      for (const id of ids) {
        if (id === ids[index]) continue
        const remote = { address: '', protocolVersion: 1, ensembleId: 0, configurationVersion: 0 }
        world.driver.transportListener.onLinkUp(id, remote)
      }
    }
  }

  async run(turns: number): Promise<void> {
    for (let turn = 0; turn < turns; turn += 1) {
      this.readSockets()
      for (const world of this.worlds) await world.run(1)
    }
  }

  /** Runs until a ping or pong waits in a socket of this peer. */
  async runUntilPulse(of: PeerId): Promise<void> {
    const isPulse = ({ type }: Message): boolean => type === 'ping' || type === 'pong'
    do await this.run(1)
    while (!this.#mail.some(({ to, messages }) => to === of && messages.some(isPulse)))
  }

  readSockets(): void {
    const mail = this.#mail
    this.#mail = []
    for (const { from, to, messages } of mail) {
      this.worlds[ids.indexOf(to)]?.driver.transportListener.onMessages(from, messages)
    }
  }

  #start(id: PeerId): HeldWorld {
    const send = (to: PeerId, messages: readonly Message[]): void => {
      this.#mail.push({ from: id, to, messages })
    }
    const disconnect = (peer: PeerId, reason: string): void => {
      this.worlds[ids.indexOf(id)]?.driver.transportListener.onLinkDown(peer, reason)
      this.worlds[ids.indexOf(peer)]?.driver.transportListener.onLinkDown(id, reason)
    }
    const ignore = (): void => undefined
    const close = async (): Promise<void> => undefined
    const changes = { id, ensemble, secret: 'a secret of sixteen bytes or more' }
    return new HeldWorld(changes, {
      port: 7_000 + id,
      send,
      disconnect,
      setIdentity: ignore,
      setPeers: ignore,
      roster: () => ({ id, peers: [] }),
      dialRelay: () => Promise.resolve('vacant'),
      probe: () => Promise.reject(new Error('the peers are listed')),
      close,
    })
  }
}

describe('a paused event loop', () => {
  test.each([
    { role: 'leader', wallAheadMs: 0 },
    { role: 'follower', wallAheadMs: 0 },
    // As after a machine was asleep: then the driver checks the deadlines twice.
    { role: 'leader', wallAheadMs: 1_000 },
    { role: 'follower', wallAheadMs: 1_000 },
  ])(
    'a paused $role reads its sockets before it checks deadlines, $wallAheadMs ms ahead',
    async (one) => {
      const { role, wallAheadMs } = one
      const held = new HeldEnsemble()
      await held.run(100)
      const paused = held.worlds.find(({ peer }) => peer.role === role)!
      const before = paused.peer.status()
      expect(before.ready).toBe(true)

      await held.runUntilPulse(paused.peer.id)
      // The sockets were read before the pause. A step was scheduled before it, and runs after it.
      paused.clock.wallAheadMs += wallAheadMs
      paused.clock.advance(5_000)
      paused.clock.turn()
      await held.run(100)

      expect(paused.peer.status()).toMatchObject({ role, epoch: before.epoch, ready: true })
    },
  )
})
