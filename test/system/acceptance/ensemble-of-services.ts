/** Services as separate processes, on real disks and sockets. Tests start and kill them. */
import type { OpenOptions } from 'conclave'
import { Ensemble, type Member, type Plan } from '../../support/processes/ensemble.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nodeCommand } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import type { Notice, Request } from './service.ts'

/** service.ts as one file. From the sources, each start would take a second longer. */
const present = await asOneFile('test/system/acceptance/service.ts')

/** The parts of a peer's status that these programs need. */
export interface PeerStatus {
  readonly role: string
  readonly epoch: number
  readonly lastApplied: number
  readonly digest: string
  readonly damaged: string | undefined
  readonly membership: string
  readonly members: readonly { readonly id: number }[]
}

export interface Acknowledged {
  readonly by: number
  readonly id: string
  readonly epoch: number
  readonly atMs: number
  /** The time that the call took. */
  readonly tookMs: number
}

interface ServiceState {
  /** The corruption that the peer reported when it opened, or `undefined`. */
  damaged?: string | undefined
  isReady: boolean
  readonly refused: string[]
  /** The program of the next process. Default: service.ts. */
  program: URL | undefined
  /** More environment variables for the next process. */
  env?: Readonly<Record<string, string>>
}

/** `start` resolves when `open` has resolved, which is before the peer is ready. */
export type Service = Member<Request, ServiceState>

export interface ServicesOptions extends Pick<Plan<Request, ServiceState>, 'addressOf'> {
  /** Returns more options of `open`. */
  readonly optionsOf?: (service: Service) => Partial<OpenOptions>
  /** The first program of each service. */
  readonly program?: URL
}

export function statusOf(service: Service): Promise<PeerStatus> {
  return service.ask<PeerStatus>({ type: 'status' })
}

function note({ id, state }: Service, notice: Notice, acknowledged: Acknowledged[]): void {
  switch (notice.type) {
    case 'opened':
      state.damaged = notice.damaged
      return
    case 'ready':
      state.isReady = true
      return
    case 'acknowledged':
      acknowledged.push({ by: id, ...notice })
      return
    case 'refused':
      state.refused.push(`${notice.code} ${notice.outcome}`)
      return
    case 'failed':
      console.error(`service ${id}: ${notice.message}`)
  }
}

export class EnsembleOfServices {
  /** Every acknowledged write, in the order in which the acknowledgements arrived here. */
  readonly acknowledged: Acknowledged[] = []
  readonly launcher: Ensemble<Request, ServiceState>

  /** Has no services yet. */
  constructor({ optionsOf, program, ...plan }: ServicesOptions) {
    this.launcher = new Ensemble<Request, ServiceState>({
      ...plan,
      parent: process.env['ACCEPTANCE_DIR'],
      stateOf: () => ({ isReady: false, refused: [], program }),
      launch: (service) => {
        const { state, options } = service
        state.isReady = false
        const all = JSON.stringify({ ...options, ...optionsOf?.(service) })
        return {
          command: nodeCommand(state.program ?? present, all).toSpliced(1, 0, '--expose-gc'),
          env: { ...process.env, ...state.env },
          onNotice: (notice: Notice) => note(service, notice, this.acknowledged),
        }
      },
      started: (service) => service.process.nextNotice(),
      // As in a deploy: the service stops its own work, closes its peer, and exits.
      async close(service) {
        await service.ask({ type: 'stop-writing' })
        await service.ask({ type: 'close' })
      },
      leads: async (service) => (await statusOf(service)).role === 'leader',
    })
  }

  /** Starts three services, and waits until they are ready. */
  static async found(options: ServicesOptions = {}): Promise<EnsembleOfServices> {
    const founded = new EnsembleOfServices(options)
    await founded.join(3)
    return founded
  }

  /** Starts more services, whose peers list the present members and themselves, and waits until they are ready. */
  async join(count = 1): Promise<readonly Service[]> {
    const added = await this.launcher.add(count)
    await Promise.all(added.map((service) => service.start()))
    await this.ready(added)
    return added
  }

  /** All services that have not left. */
  get services(): readonly Service[] {
    return this.launcher.members
  }

  get up(): readonly Service[] {
    return this.launcher.up
  }

  ready(services = this.up): Promise<void> {
    return until('the peers are ready', () => services.every(({ state }) => state.isReady))
  }

  leader(): Promise<Service> {
    return this.launcher.leader()
  }

  /**
   * Lets these services write: new sequential znodes, or always the same `znodes` ones. Each of the `outstanding`
   * writers pauses for `pauseMs` after an answer.
   */
  async write(
    services: readonly Service[],
    outstanding: number,
    znodes = 0,
    pauseMs = 0,
  ): Promise<void> {
    for (const service of services) {
      await service.ask({ type: 'write', outstanding, parent: '/written', znodes, pauseMs })
    }
  }

  async stopWriting(): Promise<void> {
    for (const service of this.up) await service.ask({ type: 'stop-writing' })
  }

  /** Waits until all peers have the same zxid and the same digest. Returns the digest. */
  async converged(): Promise<string> {
    let digest = ''
    await until('all peers have the same state', async () => {
      const statuses = await Promise.all(this.up.map(statusOf))
      const [first] = statuses
      digest = first?.digest ?? ''
      const same = statuses.every(
        (status) => status.lastApplied === first?.lastApplied && status.digest === digest,
      )
      return same && statuses.length === this.services.length
    })
    return digest
  }

  /** Checks that every peer has each acknowledged write exactly once. Returns a summary. */
  async checkWritten(): Promise<string> {
    for (const service of this.services) {
      const ids = await service.ask<readonly string[]>({ type: 'list', parent: '/written' })
      const present = new Set(ids)
      const missing = this.acknowledged.filter(({ id }) => !present.has(id))
      if (missing.length > 0) {
        throw new Error(`${missing.length} acknowledged writes are missing on peer ${service.id}`)
      }
      if (present.size !== ids.length) {
        throw new Error(`${ids.length - present.size} writes exist twice on peer ${service.id}`)
      }
    }
    return `${this.acknowledged.length} acknowledged writes, each once on every peer`
  }

  end(): Promise<void> {
    return this.launcher.end()
  }
}
