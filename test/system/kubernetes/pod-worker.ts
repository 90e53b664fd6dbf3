/** What a kubelet does for one pod: starts, probes, restarts with backoff, status, and the grace period. */
import { createInterface } from 'node:readline'
import type { IContainer, IPod, IProbe } from 'kubernetes-models/v1'
import { sleep } from '../../support/processes/waiting.ts'
import { api } from './control-plane.ts'
import { Sandbox } from './sandbox.ts'
import { log } from './shell.ts'

const pollMs = 200

interface ProbeState {
  nextMs: number
  failureCount: number
  verdict: 'unknown' | 'passed' | 'failed'
}

export class PodWorker {
  /** The pod as the API server has last returned it. */
  pod: IPod
  readonly name: string
  readonly node: string
  readonly sandbox: Sandbox
  isReady = false
  isGone = false
  startCount = 0
  readonly #onLine: (line: string) => void

  constructor(pod: IPod, onLine: (line: string) => void) {
    this.pod = pod
    this.name = pod.metadata!.name!
    this.node = pod.spec!.nodeName!
    this.sandbox = new Sandbox(this.name)
    this.#onLine = onLine
  }

  get isWanted(): boolean {
    return !this.isGone && this.pod.metadata?.deletionTimestamp === undefined
  }

  async run(): Promise<void> {
    await this.sandbox.create(this.pod.spec!)
    await this.#report('Pending', false)
    for (let backoffMs = 0; this.isWanted;) {
      const { image } = this.#container
      const isCurrent = (): boolean => this.isWanted && this.#container.image === image
      await this.#runContainer(isCurrent)
      await pause(backoffMs, isCurrent)
      backoffMs = isCurrent() ? Math.min(2 * backoffMs || 10_000, 300_000) : 0
    }
    if (this.isGone) return
    await this.#report('Succeeded', false)
    await this.powerOff()
    const options = { gracePeriodSeconds: 0, preconditions: { uid: this.pod.metadata?.uid } }
    await api('DELETE', this.#path, options).catch((error: unknown) => log(String(error)))
  }

  async powerOff(): Promise<void> {
    this.isGone = true
    await this.sandbox.destroy()
  }

  /** Requests a path of the port with this name. */
  async get(
    port: string | number,
    path: string,
    timeoutMs = 5_000,
  ): Promise<{ ok: boolean; text: string }> {
    const number = this.#numberOf(port)
    try {
      const signal = AbortSignal.timeout(timeoutMs)
      const response = await fetch(`http://${this.sandbox.address}:${number}${path}`, { signal })
      return { ok: response.ok, text: await response.text() }
    } catch (error) {
      return { ok: false, text: String(error) }
    }
  }

  #numberOf(port: string | number): string | number {
    return this.#container.ports?.find(({ name }) => name === port)?.containerPort ?? port
  }

  get #container(): IContainer {
    return this.pod.spec!.containers[0]!
  }

  get #path(): string {
    return `namespaces/default/pods/${this.name}`
  }

  async #runContainer(isCurrent: () => boolean): Promise<void> {
    const { sandbox, name } = this
    const child = await sandbox.start(this.pod.spec!, this.#container)
    this.startCount += 1
    log(`${name} starts on ${this.node} at ${sandbox.address}`)
    createInterface(child.stdout).on('line', this.#onLine)
    createInterface(child.stderr).on('line', this.#onLine)
    await this.#report('Running', false)
    await this.#probeWhile(() => isCurrent() && sandbox.isRunning)
    log(`${name} stops`)
    if (!this.isGone) sandbox.signal('SIGTERM')
    await pause(this.pod.spec!.terminationGracePeriodSeconds! * 1_000, () => sandbox.isRunning)
    sandbox.signal('SIGKILL')
    await pause(Infinity, () => sandbox.isRunning)
    log(`${name} has ended with ${child.exitCode ?? child.signalCode}`)
    await this.#report('Running', false)
  }

  /** Returns early if the startup probe or the liveness probe fails. */
  async #probeWhile(condition: () => boolean): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = this.#container
    const startup = this.#prober(startupProbe)
    const liveness = this.#prober(livenessProbe)
    const readiness = this.#prober(readinessProbe)
    while (condition() && (await startup()) === 'unknown') await sleep(pollMs)
    if ((await startup()) === 'failed') return
    while (condition() && (await liveness()) !== 'failed') {
      const isReady = (await readiness()) === 'passed'
      if (isReady !== this.isReady) await this.#report('Running', isReady)
      await sleep(pollMs)
    }
  }

  /** Returns a function that probes if that is due. The API server has filled in the defaults. */
  #prober(probe: IProbe | undefined): () => Promise<ProbeState['verdict']> {
    const nextMs = performance.now() + (probe?.initialDelaySeconds ?? 0) * 1_000
    const state: ProbeState = { nextMs, failureCount: 0, verdict: 'unknown' }
    return async () => {
      if (probe?.httpGet === undefined) return 'passed'
      if (performance.now() < state.nextMs) return state.verdict
      state.nextMs = performance.now() + probe.periodSeconds! * 1_000
      const { port, path = '/' } = probe.httpGet
      const { ok } = await this.get(port, path, probe.timeoutSeconds! * 1_000)
      state.failureCount = ok ? 0 : state.failureCount + 1
      if (ok) state.verdict = 'passed'
      else if (state.failureCount >= probe.failureThreshold!) state.verdict = 'failed'
      return state.verdict
    }
  }

  async #report(phase: string, isReady: boolean): Promise<void> {
    this.isReady = isReady
    if (this.isGone) return
    const ip = this.sandbox.address
    const ready = {
      type: 'Ready',
      status: isReady ? 'True' : 'False',
      lastTransitionTime: new Date(),
    }
    const status = { phase, podIP: ip, podIPs: [{ ip }], conditions: [ready] }
    await api('PATCH', `${this.#path}/status`, { status }).catch((error: unknown) =>
      log(String(error)),
    )
  }
}

async function pause(ms: number, condition: () => boolean): Promise<void> {
  const endMs = performance.now() + ms
  while (condition() && performance.now() < endMs) await sleep(pollMs)
}
