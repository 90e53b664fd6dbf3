/**
 * Starts and stops three services in the order of a Kubernetes StatefulSet with `podManagementPolicy: Parallel`. Each
 * new pod has another address and the same name, which the others can resolve only some time later.
 */
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../support/processes/free-ports.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'
import { EnsembleOfServices, type Service } from './ensemble-of-services.ts'
import type { Program } from './programs.ts'

const nameOf = (id: number): string => `conclave-${id - 1}.conclave.default.svc`

/** Starts pods, and publishes their names as the cluster's DNS does. */
class Pods {
  readonly #preload: URL
  readonly #file: string
  readonly #namedAfterMs: number
  readonly #names = new Map<string, string>()
  #lastAddress = 0

  constructor(preload: URL, file: string, namedAfterMs: number) {
    this.#preload = preload
    this.#file = file
    this.#namedAfterMs = namedAfterMs
    this.#publish()
  }

  /** Starts the service at a new address. The others find it after `namedAfterMs`. */
  async start(service: Service): Promise<void> {
    this.#lastAddress += 1
    const [name, address] = [nameOf(service.id), `127.0.1.${this.#lastAddress}`]
    service.state.env = {
      NODE_OPTIONS: `--import=${this.#preload.href}`,
      POD_NAME: name,
      POD_ADDRESS: address,
      POD_NAMES: this.#file,
    }
    this.#names.delete(name)
    this.#publish()
    const opened = service.start()
    await sleep(this.#namedAfterMs)
    this.#names.set(name, address)
    this.#publish()
    await opened
  }

  #publish(): void {
    // Renamed, because a pod may read the file at any time.
    writeFileSync(`${this.#file}.new`, JSON.stringify(Object.fromEntries(this.#names)))
    renameSync(`${this.#file}.new`, this.#file)
  }
}

export const statefulSet: Program = async ({ namedAfterMs }, say) => {
  const [port = 0] = await freePorts(1)
  const ensemble = new EnsembleOfServices({
    addressOf: (id) => ({ host: nameOf(id), port }),
    // A peer's own thread would not load the names.
    optionsOf: () => ({ secret: 'only for this program', thread: 'inline' }),
  })
  await ensemble.launcher.add(3)
  const pods = new Pods(
    await asOneFile('test/system/acceptance/pod-names.ts'),
    join(ensemble.launcher.directory, 'names.json'),
    namedAfterMs,
  )
  const [first, second, last] = ensemble.services as readonly [Service, Service, Service]
  const together = async (): Promise<void> => {
    await Promise.all(ensemble.services.map((service) => pods.start(service)))
    await ensemble.ready()
  }
  const again = async (service: Service): Promise<void> => {
    await pods.start(service)
    await ensemble.ready()
    await ensemble.write([service], 4)
  }
  const step = async (what: string, act: () => Promise<void>): Promise<void> => {
    const begunMs = nowMs()
    await act()
    say(`${what}: ready after ${((nowMs() - begunMs) / 1_000).toFixed(1)} s`)
  }
  try {
    await step(`first start, names ${namedAfterMs} ms late`, together)
    await ensemble.write(ensemble.up, 4)
    for (const service of [last, second, first]) {
      await step(`rolling update of ${nameOf(service.id)}`, async () => {
        await service.close()
        await again(service)
      })
    }
    await step('all stopped at once, and started again', async () => {
      // A write of the last one to stop would wait for a quorum that has closed.
      await ensemble.stopWriting()
      await Promise.all(ensemble.services.map((service) => service.close()))
      await together()
    })
    await ensemble.write(ensemble.up, 4)
    await step('a volume lost', async () => {
      await second.close()
      rmSync(second.dir, { recursive: true })
      await again(second)
    })
    await step('a pod killed, and started on another node', async () => {
      await last.kill()
      await again(last)
    })
    await ensemble.stopWriting()
    const digest = await ensemble.converged()
    say(`${await ensemble.checkWritten()}; equal digests: ${digest}`)
    const refused = ensemble.services.flatMap((service) => service.state.refused)
    if (refused.length > 0) throw new Error(`calls failed: ${refused.join(', ')}`)
  } finally {
    await ensemble.end()
  }
}
