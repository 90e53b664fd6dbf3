/** The Deployment or the StatefulSet of examples/deploy, as its operator sees it. */
import assert from 'node:assert/strict'
import { kubectl } from './commands.ts'
import type { Nodes } from './nodes.ts'
import type { PodWorker } from './pod-worker.ts'
import { eventually } from './shell.ts'

export class Workload {
  readonly nodes: Nodes
  readonly #kind: string
  readonly #name: string
  readonly #port: string
  readonly #formsPairs: boolean

  /** `port` is the name of the port that has the probes and the metrics. Two pods form a pair if a bucket is their ensemble. */
  constructor(nodes: Nodes, kind: string, name: string, port: string, formsPairs = false) {
    this.nodes = nodes
    this.#kind = kind
    this.#name = name
    this.#port = port
    this.#formsPairs = formsPairs
  }

  get pods(): readonly PodWorker[] {
    return this.nodes.pods.filter(({ name }) => name.startsWith(this.#name))
  }

  get nodeCount(): number {
    return new Set(this.pods.map(({ node }) => node)).size
  }

  /** Waits until the rollout is over, and the pods tolerate as many failures as they can. So each of three, or of a pair, is a voter. */
  async settle(count = 3): Promise<void> {
    await kubectl(`rollout status ${this.#kind}/${this.#name}`)
    await eventually(`${count} pods are one ensemble`, async () => {
      const { pods } = this
      if (pods.length !== count || !pods.every((one) => one.isWanted && one.isReady)) return false
      const tolerated = await this.metric('conclave_failures_tolerated')
      return tolerated.every((one) => one === (count < (this.#formsPairs ? 2 : 3) ? 0 : 1))
    })
  }

  async roll(): Promise<void> {
    await kubectl(`rollout restart ${this.#kind}/${this.#name}`)
    await this.settle()
    assert.equal(this.nodeCount, 3, 'a rollout leaves one voter on each node')
  }

  /** Returns the value of each pod. */
  async metric(name: string): Promise<number[]> {
    const sample = new RegExp(`^${name}\\b\\S* (\\S+)`, 'm')
    return (await this.#texts('/metrics')).map((text) => Number(sample.exec(text)?.[1]))
  }

  conclave(...words: string[]): Promise<string> {
    return this.pods[0]!.sandbox.exec(['node_modules/.bin/conclave', ...words, '--dir', '/data'])
  }

  #texts(path: string): Promise<string[]> {
    return Promise.all(this.pods.map(async (one) => (await one.get(this.#port, path)).text))
  }
}
