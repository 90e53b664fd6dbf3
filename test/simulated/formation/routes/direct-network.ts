/** TCP in virtual time, as far as the real transport needs it. A firewall can close each direction between two pods. */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { Clock } from '@conclave/runtime'
import type { Pod } from '../recovery/service.ts'
import type { World } from '../world.ts'

/** `drops` also stalls the open connections that were dialled in that direction. `rejects` affects only new ones. */
export type Firewall = 'drops' | 'rejects'

/** One run of a pod's peer. */
export interface Station {
  readonly pod: Pod
  readonly clock: Clock
  isRunning(): boolean
  accept: (socket: Socket) => void
}

export class DirectNetwork {
  firewallOf: (from: Pod, to: Pod) => Firewall | undefined = () => undefined
  readonly #world: World
  readonly #stations = new Map<number, Station>()
  readonly #ends = new Set<End>()

  constructor(world: World) {
    this.#world = world
  }

  listen(station: Station): void {
    this.#stations.set(station.pod.port, station)
  }

  dial(from: Station, port: number): Socket {
    const to = this.#stations.get(port)
    const isDropped = (): boolean => to !== undefined && this.#firewall(from, to) === 'drops'
    const here = this.#newEnd(from, isDropped)
    from.clock.after(this.#travelMs(), () => {
      if (here.destroyed || isDropped()) return
      if (!to?.isRunning() || this.#firewall(from, to) === 'rejects')
        return void here.destroy(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
      const there = this.#newEnd(to, isDropped)
      here.other = there
      there.other = here
      to.accept(there as End & Socket)
      here.emit('connect')
    })
    return here as End & Socket
  }

  /** Call this after a change of the firewall, and after a crash. */
  update(): void {
    for (const end of this.#ends) {
      if (end.station.isRunning()) end.deliverSoon()
      else end.destroy()
    }
  }

  #firewall(from: Station, to: Station): Firewall | undefined {
    return from === to ? undefined : this.firewallOf(from.pod, to.pod)
  }

  #travelMs(): number {
    return this.#world.delays.draw(this.#world.nowMs, undefined)
  }

  #newEnd(station: Station, isDropped: () => boolean): End {
    const end = new End(station, isDropped, () => this.#travelMs())
    this.#ends.add(end)
    return end.once('close', () => this.#ends.delete(end))
  }
}

class End extends Duplex {
  readonly remoteAddress = 'memory'
  readonly station: Station
  other: End | undefined
  readonly #isDropped: () => boolean
  readonly #travelMs: () => number
  readonly #inFlight: (Buffer | 'end' | 'close')[] = []
  #isDue = false

  constructor(station: Station, isDropped: () => boolean, travelMs: () => number) {
    super({ allowHalfOpen: false })
    this.station = station
    this.#isDropped = isDropped
    this.#travelMs = travelMs
  }

  deliverSoon(): void {
    if (this.#isDue || this.#inFlight.length === 0) return
    this.#isDue = true
    this.station.clock.after(this.#travelMs(), () => {
      this.#isDue = false
      if (this.#isDropped()) return
      for (const one of this.#inFlight.splice(0)) {
        if (one === 'close') this.destroy()
        else this.push(one === 'end' ? null : one)
      }
    })
  }

  override _read(): void {
    // The other side never waits.
  }

  override _write(bytes: Buffer, _encoding: unknown, onWritten: () => void): void {
    // A crash in this world still runs the peer's cleanup.
    if (this.station.isRunning()) this.#send(bytes)
    onWritten()
  }

  override _final(onEnded: () => void): void {
    this.#send('end')
    onEnded()
  }

  override _destroy(error: Error | null, onDestroyed: (error: Error | null) => void): void {
    this.#send('close')
    onDestroyed(error)
  }

  #send(one: Buffer | 'end' | 'close'): void {
    if (this.other === undefined) return
    this.other.#inFlight.push(one)
    this.other.deliverSoon()
  }
}
