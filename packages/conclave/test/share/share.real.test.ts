/** Processes that share one peer, while the one that runs it is killed or replaced. */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { share, type SharedPeer } from 'conclave'
import { join as joinApp } from 'conclave/recipes'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { inspected } from '../../src/peer/monitoring/inspection.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'
import type { Report } from './sharing-program.ts'

const program = await bundled('packages/conclave/test/share/sharing-program.ts')
/** Processes start slowly on a busy machine. */
const patience = { timeout: 60_000, interval: 20 }

async function sharedIn(dir: string): Promise<SharedPeer> {
  const peer = await share({ id: 1, dir, ensemble: 'standalone', timeoutMs: 20_000 })
  onTestFinished(() => peer.close({ timeoutMs: 1_000 }))
  return peer
}

class Service {
  readonly #child: ChildProcess

  constructor(dir: string, name: string) {
    this.#child = fork(program, [dir, name], { execArgv: [] })
    onTestFinished(() => this.kill())
  }

  /** Starts services, and waits until they work. */
  static async start(dir: string, names: readonly string[]): Promise<Service[]> {
    const services = names.map((name) => new Service(dir, name))
    await Promise.all(services.map((service) => once(service.#child, 'message')))
    return services
  }

  async ask<Answer>(question: 'place' | 'report' | 'close'): Promise<Answer> {
    const answer = once(this.#child, 'message')
    this.#child.send(question)
    return (await answer)[0] as Answer
  }

  async end(): Promise<void> {
    this.kill()
    await once(this.#child, 'exit')
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }
}

/** Returns the service that runs the peer, once there is one. */
function hostOf(services: readonly Service[]): Promise<Service> {
  return vi.waitFor(async () => {
    const places = await Promise.all(services.map((service) => service.ask('place')))
    const hosts = services.filter((_, index) => places[index] === 'here')
    expect(hosts).toHaveLength(1)
    return hosts[0]!
  }, patience)
}

/** Returns the sessions that have expired, and so were not ended before their timeout. */
async function lostSessionsIn(dir: string): Promise<readonly unknown[]> {
  return (await inspected(await sharedIn(dir)).inspect({ about: 'status' })).lostSessions
}

const wellWorking = { sessionState: 'connected', failedReads: [], failedWrites: [] }

describe('processes that share a peer', () => {
  test('continue with what they own when the process of the peer is killed', async () => {
    const dir = join(await temporaryFolder(), 'peer')
    const services = await Service.start(dir, ['1', '2', '3', '4', '5', '6', '7', '8'])
    const host = await hostOf(services)
    host.kill()
    const left = services.filter((service) => service !== host)
    await hostOf(left)
    const peer = await sharedIn(dir)
    const session = await peer.session()
    const reports = await Promise.all(left.map((service) => service.ask<Report>('report')))

    for (const report of reports) {
      expect(report).toMatchObject({ ...wellWorking, unknown: 0, counted: report.acknowledged })
    }
    const owned = (await session.children('/')).filter((name) => name.startsWith('owned-'))
    expect(owned.length).toBeGreaterThanOrEqual(left.length)
  })

  test('lose at once what a killed one has owned, whether it ran the peer or not', async () => {
    const dir = join(await temporaryFolder(), 'peer')
    const [host] = await Service.start(dir, ['host'])
    const [other] = await Service.start(dir, ['other', 'staying'])
    const session = await (await sharedIn(dir)).session()
    const owners = async (): Promise<string[]> =>
      (await session.children('/')).filter((name) => name.startsWith('owned-')).sort()

    other!.kill()
    await vi.waitFor(
      async () => expect(await owners()).toEqual(['owned-host', 'owned-staying']),
      patience,
    )
    host!.kill()
    await vi.waitFor(async () => expect(await owners()).toEqual(['owned-staying']), patience)

    expect(await lostSessionsIn(dir)).toEqual([])
  })

  test('free what the only one has owned when it starts again after a kill', async () => {
    const dir = join(await temporaryFolder(), 'peer')
    const [killed] = await Service.start(dir, ['killed'])
    await killed!.end()

    const session = await (await sharedIn(dir)).session()

    await vi.waitFor(
      async () => expect(await session.exists('/owned-killed')).toBeFalsy(),
      patience,
    )
    expect(await lostSessionsIn(dir)).toEqual([])
  })

  test('lose no call while each of them is replaced, as by pm2 reload', async () => {
    const dir = join(await temporaryFolder(), 'peer')
    const [first, second] = await Service.start(dir, ['1', '2'])
    const [third] = await Service.start(dir, ['3'])
    await first!.ask('close')
    const [fourth] = await Service.start(dir, ['4'])
    await second!.ask('close')
    await hostOf([third!, fourth!])

    for (const service of [third!, fourth!]) {
      const report = await service.ask<Report>('report')
      expect(report).toMatchObject({ ...wellWorking, unknown: 0, counted: report.acknowledged })
    }
  })
})

describe('a shared peer', () => {
  test('runs in the first process, and the others use it', async () => {
    const dir = await temporaryFolder()
    const first = await sharedIn(dir)
    const second = await sharedIn(dir)
    await second.ready({ timeoutMs: 60_000 })

    expect(first.status()).toMatchObject({ place: 'here', peer: { id: 1, ready: true } })
    expect(second.status()).toEqual({ place: 'elsewhere', peer: undefined, failure: undefined })
  })

  test('moves to the process that is next in line, which has a thread ready', async () => {
    const dir = await temporaryFolder()
    const first = await sharedIn(dir)
    const second = await sharedIn(dir)
    const session = await second.session()
    await vi.waitFor(() => expect(existsSync(join(dir, '.opening.json'))).toBe(true), patience)
    await first.close()

    expect(await session.create('/a')).toMatchObject({ path: '/a' })
    expect(second.status().place).toBe('here')
    expect(existsSync(join(dir, '.opening.json'))).toBe(false)
  })

  test('hosts the recipes of join', async () => {
    const peer = await sharedIn(await temporaryFolder())
    const app = await joinApp(peer, '/app')

    expect(await app.lock('a', () => 'with the lock')).toBe('with the lock')
    await app.close()
  })

  test('closes the sessions of its process', async () => {
    const peer = await sharedIn(await temporaryFolder())
    const session = await peer.session()
    await peer.close()

    expect(session.state).toBe('closed')
    await expect(peer.session()).rejects.toMatchObject({ code: 'PEER_CLOSED' })
  })

  test.each([{ timeoutMs: 0 }, { timeout: 5 }, { signal: 'SIGTERM' }, 'SIGTERM'])(
    'stays open when close(%j) is refused, and the next close() frees the directory',
    async (options) => {
      const dir = await temporaryFolder()
      const peer = await sharedIn(dir)
      const session = await peer.session()

      await expect(peer.close(options as never)).rejects.toMatchObject({ code: 'BAD_OPTION' })
      await session.create('/a')
      await (await peer.session()).get('/a')
      await peer.close()
      await openPeer({ id: 1, dir, ensemble: 'standalone' })
    },
  )

  test('also refuses invalid options of close() where the peer runs elsewhere', async () => {
    const dir = await temporaryFolder()
    await sharedIn(dir)
    const guest = await sharedIn(dir)
    const session = await guest.session()

    await expect(guest.close({ timeoutMs: 0 })).rejects.toMatchObject({ code: 'BAD_OPTION' })
    expect(session.state).toBe('connected')
  })

  test('cannot be opened with the directory of another peer, and says so', async () => {
    const dir = await temporaryFolder()
    await openPeer({ id: 1, dir, ensemble: 'standalone' })

    const foreign = share({ id: 2, dir, ensemble: 'standalone' })
    await expect(foreign).rejects.toMatchObject({ code: 'DIR_FOREIGN' })
  })

  test('is refused if it can have no socket, because no session could reach it', async () => {
    const dir = await temporaryFolder()
    await openPeer({ id: 1, dir, ensemble: 'standalone' }).then((peer) => peer.close())
    mkdirSync(join(dir, 'clients.address'))

    await expect(sharedIn(dir)).rejects.toMatchObject({
      code: 'LISTEN_FAILED',
      message: expect.stringContaining('clients.address') as unknown,
    })
  })
})
