/** The processes of a simulated service. Each publishes numbered messages, and keeps starting and stopping listeners. */
import type { Peer } from 'conclave'
import { join, type App, type DirectChannels, type SessionSource } from 'conclave/recipes'
import type { TestEnsemble } from 'conclave/testing'
import type { RelayAccess, Stream } from '@conclave/net'
import type { Random } from '@conclave/sim'
import type { Heard, Published } from './history.ts'
import { hostOf, type Host } from '../../../packages/conclave/src/peer/host.ts'

const channels = ['room/a', 'room/b'] as const

export interface Process {
  readonly name: string
  readonly app: App
  readonly direct: DirectChannels<number>
  /** `undefined` for a client. */
  readonly peer: Peer | undefined
  readonly listeners: Heard[]
  isRunning: boolean
  publishedCount: number
}

export class Service {
  readonly published: Published[] = []
  readonly heard: Heard[] = []
  readonly processes: Process[] = []
  readonly trace: string[] = []
  isPublishing = true
  readonly #group: TestEnsemble
  readonly #random: Random
  readonly #isOrderly: boolean
  /** Breaks the current connection of each client. */
  readonly #breakers = new Map<string, () => void>()
  #time = 0

  constructor(group: TestEnsemble, random: Random, isOrderly: boolean) {
    this.#group = group
    this.#random = random
    this.#isOrderly = isOrderly
  }

  get running(): Process[] {
    return this.processes.filter(({ isRunning }) => isRunning)
  }

  get replicas(): (Process & { readonly peer: Peer })[] {
    return this.running.filter((one): one is Process & { peer: Peer } => one.peer !== undefined)
  }

  /** Adds a line to the trace, and returns its time. */
  note(text: string): number {
    this.#time += 1
    this.trace.push(`${this.#group.nowMs.toFixed(1).padStart(9)}  ${text}`)
    return this.#time
  }

  /** Starts the app of a replica, or without a peer a client that connects to any replica. */
  async start(peer: Peer | undefined): Promise<void> {
    const name = `${peer ? `peer${peer.id}` : 'client'}#${this.processes.length}`
    const options = { clock: this.#group.clock, waitForSession: false, onError: () => undefined }
    const app = await join(peer ?? this.#roamingSource(name), '/shop', {
      ...options,
      onWait: () => undefined,
    })
    const direct = app.channels<number>('rooms', { direct: true })
    const process = { name, app, direct, peer, listeners: [], isRunning: true, publishedCount: 0 }
    this.processes.push(process)
    this.note(`${name} starts`)
    for (const loop of [this.#publishing(process), this.#listening(process)])
      loop.catch(() => undefined)
  }

  /** Ends the work of a process. Its app is still open. */
  stop(process: Process): void {
    process.isRunning = false
    for (const listener of process.listeners) listener.isListening = false
  }

  breakClient(): void {
    const [name, cut] = this.#random.pick([
      ...this.#breakers,
      ['no client', () => undefined] as const,
    ])
    this.note(`the connection of ${name} breaks`)
    cut()
  }

  publish(process: Process, channel: string): Published {
    const number = (process.publishedCount += 1)
    const at = this.note(`${process.name} publishes ${number} to ${channel}`)
    const message = { publisher: process.name, number, channel, at, isSent: false }
    process.direct.publish(channel, this.published.push(message) - 1).then(
      () => (message.isSent = true),
      () => this.note(`${number} of ${process.name} is rejected`),
    )
    return message
  }

  async #publishing(process: Process): Promise<void> {
    while (process.isRunning && this.isPublishing) {
      for (let count = this.#random.integer(1, 3); count > 0; count -= 1)
        this.publish(process, this.#random.pick(channels))
      await this.#group.clock.sleep(this.#random.pick([1, 100, 1_000, 3_000]))
    }
  }

  /** One listener stays for the life of the process, and others come and go. */
  async #listening(process: Process): Promise<void> {
    await this.#listen(process, { prefix: 'room/' })
    while (process.isRunning && this.isPublishing) {
      const stop = await this.#listen(process, this.#random.pick(channels))
      await this.#group.clock.sleep(this.#random.integer(1, 4_000))
      if (this.#random.chance(0.9)) stop()
    }
  }

  async #listen(process: Process, route: string | { prefix: string }): Promise<() => void> {
    const name = `listener ${process.listeners.length} of ${process.name}`
    const onMessage = (index: number): void => {
      const message = this.published[index]!
      const at = this.note(`${name} gets ${message.number} of ${message.publisher}`)
      heard.deliveries.push({ message, at })
    }
    const onGap = (reason: string): void => {
      if (heard.isListening) heard.gaps.push(this.note(`${name} gets the gap ${reason}`))
    }
    const subscription = await process.direct.subscribe(route, onMessage, { onGap })
    const heard: Heard = {
      name,
      channels: typeof route === 'string' ? [route] : channels,
      since: this.note(`${name} has subscribed`),
      deliveries: [],
      gaps: [],
      isListening: process.isRunning,
      // A client that moves gets a gap.
      isUndisturbed: this.#isOrderly && process.peer !== undefined,
    }
    process.listeners.push(heard)
    this.heard.push(heard)
    return () => {
      heard.isListening = false
      subscription.stop()
    }
  }

  /** Stands in for the search of a client. Direct channels need no session, so it never gets one. */
  #roamingSource(name: string): SessionSource {
    const accessOf = (peer: Peer): RelayAccess => hostOf(peer)!.relayAccess
    const dial = async (signal: AbortSignal): Promise<Stream> => {
      const { name: replica, peer } = this.#random.pick(this.replicas)
      const stream = await accessOf(peer)
        .dial(signal)
        .catch(() => Promise.reject(new Error(`${replica} has stopped`)))
      this.note(`${name} connects to ${replica}`)
      const start: Stream['start'] = (receiver) => {
        this.#breakers.set(name, () => receiver.onClosed())
        stream.start(receiver)
      }
      const [write, setPaused] = [stream.write.bind(stream), stream.setPaused.bind(stream)]
      return { start, write, setPaused, destroy: () => stream.destroy() }
    }
    const relayAccess = { ...accessOf(this.#group.peers[0]!), dial }
    const session = (): Promise<never> => new Promise(() => undefined)
    return Object.assign({ session }, { hostKind: 'opened', relayAccess } satisfies Partial<Host>)
  }
}
