/** Stands in for the machines: registers nodes, sends their heartbeats, and runs the pods that the scheduler gives them. */
import type { IPodList } from 'kubernetes-models/v1'
import { sleep } from '../../support/processes/waiting.ts'
import { api, hostAddress } from './control-plane.ts'
import { kubeletPort, serveExec } from './exec-server.ts'
import { PodWorker } from './pod-worker.ts'
import { log } from './shell.ts'

export class Nodes {
  /** All output of all containers. */
  readonly lines: { readonly atMs: number; readonly text: string }[] = []
  readonly #alive = new Set<string>()
  /** By the uid of the pod. */
  readonly #workers = new Map<string | undefined, PodWorker>()
  #count = 0

  constructor() {
    serveExec(async (name, words) =>
      this.pods.find((one) => one.name === name)!.sandbox.exec(words),
    )
    void repeat(1_000, () => this.#readPods())
    void repeat(10_000, () => Promise.all(Array.from(this.#alive, heartbeat)))
  }

  /** The pods that run or terminate on living nodes. */
  get pods(): readonly PodWorker[] {
    return [...this.#workers.values()].filter(({ isGone }) => !isGone)
  }

  async add(): Promise<void> {
    this.#count += 1
    const name = `machine-${this.#count}`
    await api('POST', 'nodes', { metadata: { name, labels: { 'kubernetes.io/hostname': name } } })
    await heartbeat(name)
    this.#alive.add(name)
  }

  /** Cuts the power of these nodes at once, and adds as many new ones. The API server is not told. */
  async replace(names: readonly string[]): Promise<void> {
    log(`power off: ${names.join(' ')}`)
    for (const name of names) this.#alive.delete(name)
    const victims = this.pods.filter(({ node }) => names.includes(node))
    await Promise.all(victims.map((one) => one.powerOff()))
    await Promise.all(names.map(() => this.add()))
  }

  async #readPods(): Promise<void> {
    const { items } = await api<IPodList>('GET', 'pods')
    // A pod that is deleted by force vanishes from the list while it runs. It gets no grace period.
    const listed = new Set(items.map(({ metadata }) => metadata?.uid))
    for (const worker of this.pods)
      if (!listed.has(worker.pod.metadata?.uid)) await worker.powerOff()
    for (const pod of items) {
      const known = this.#workers.get(pod.metadata?.uid)
      if (known !== undefined) known.pod = pod
      else if (this.#alive.has(pod.spec?.nodeName ?? '')) {
        const worker = new PodWorker(pod, (text) => {
          log(`${pod.metadata?.name}: ${text}`)
          this.lines.push({ atMs: performance.now(), text })
        })
        this.#workers.set(pod.metadata?.uid, worker)
        void worker.run()
      }
    }
  }
}

function heartbeat(name: string): Promise<unknown> {
  const status = {
    capacity: { cpu: '4', memory: '16Gi', pods: '30' },
    addresses: [{ type: 'InternalIP', address: hostAddress }],
    daemonEndpoints: { kubeletEndpoint: { Port: kubeletPort } },
    conditions: [{ type: 'Ready', status: 'True', lastHeartbeatTime: new Date() }],
  }
  return api('PATCH', `nodes/${name}/status`, { status })
}

async function repeat(everyMs: number, work: () => Promise<unknown>): Promise<never> {
  for (;;) {
    await work().catch((error: unknown) => log(String(error)))
    await sleep(everyMs)
  }
}
