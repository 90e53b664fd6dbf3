/** One replica of a web service, and the requests that a proxy sends it. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { quietNext } from '../../../package/install/dev-servers.ts'
import { clean } from '../../../package/install/project.ts'
import { asProcessOne, processOneOf } from '../../../support/processes/process-one.ts'
import { ServiceProcess } from '../../../support/processes/service-process.ts'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { httpClient, type Client } from './clients.ts'

export interface Payment {
  readonly memberCount: number
  /** The value of a shared counter, to which this request has added 1. */
  readonly receipt: number
}

/** Prints each request that the server begins, whatever the framework. */
const logRequests = `
import { subscribe } from 'node:diagnostics_channel'
import { writeSync } from 'node:fs'
subscribe('http.server.request.start', ({ request }) => writeSync(1, 'begun ' + request.url + '\\n'))`

let requestCount = 0

export class Replica {
  readonly process: ServiceProcess
  readonly port: number
  /** The requests that were answered with 200, by whether they ended after the signal. */
  readonly answered = { before: 0, after: 0 }
  readonly receipts: number[] = []
  readonly isProcessOne: boolean
  #isSignalled = false
  readonly #send: Client
  readonly #failures = new Map<string, string>()

  constructor(
    program: string,
    port: number,
    settings: { readonly ENSEMBLE: string; readonly BACKUP?: string },
    clientOf: (port: number) => Client = httpClient,
    isProcessOne = false,
  ) {
    const DATA = mkdtempSync(join(dirname(program), 'data-'))
    const own = { PORT: String(port), HOSTNAME: '127.0.0.1', DATA, ...settings }
    const env = { ...clean, ...quietNext, ...own, SECRET: 'only for this test, and long enough' }
    const preload = `data:text/javascript,${encodeURIComponent(logRequests)}`
    const command = [
      ...(isProcessOne ? asProcessOne : []),
      process.execPath,
      '--import',
      preload,
      program,
    ]
    this.process = new ServiceProcess({ command, channel: 'text', env })
    this.port = port
    this.isProcessOne = isProcessOne
    this.#send = clientOf(port)
  }

  /** The requests that the server has begun, and has not answered with 200. A proxy sends the others elsewhere. */
  get cutRequests(): string[] {
    return [...this.#failures].flatMap(([path, why]) =>
      this.process.text.includes(`begun ${path}\n`) ? `${path}: ${why}` : [],
    )
  }

  /** What it has printed besides its requests. */
  get log(): string {
    return this.process.text.replaceAll(/^begun .*\n/gm, '')
  }

  /** Lets the process run for only 10 ms of every 100, as a container's quota does, until `ms` have passed. */
  async starve(ms: number): Promise<void> {
    for (const endMs = nowMs() + ms; nowMs() < endMs && this.process.isUp;) {
      this.process.signal('SIGSTOP')
      await sleep(90)
      this.process.signal('SIGCONT')
      await sleep(10)
    }
  }

  /** Sends SIGTERM. */
  terminate(): void {
    this.#isSignalled = true
    process.kill(this.isProcessOne ? processOneOf(this.process) : this.process.pid, 'SIGTERM')
  }

  /** Returns `undefined` if the request fails. */
  async pay(ms: number): Promise<Payment | undefined> {
    const path = `/pay?ms=${ms}&id=${(requestCount += 1)}`
    try {
      const payment = JSON.parse(await this.#send(path)) as Payment
      this.receipts.push(payment.receipt)
      this.answered[this.#isSignalled ? 'after' : 'before'] += 1
      return payment
    } catch (error) {
      this.#failures.set(path, String(error))
      return undefined
    }
  }

  /** Keeps some connections busy, even after the signal, until the server refuses new ones. */
  async load(requestsMs = [50, 130, 210, 290]): Promise<void> {
    const keepBusy = async (ms: number): Promise<void> => {
      while ((await this.pay(ms)) !== undefined);
    }
    await Promise.all(requestsMs.map(keepBusy))
  }
}

/** After a lost write, the counter would issue a receipt for the second time. */
export function assertNothingLost(all: readonly Replica[]): void {
  assert.deepEqual(
    all.flatMap(({ cutRequests }) => cutRequests),
    [],
  )
  const receipts = all.flatMap((one) => one.receipts)
  assert.equal(new Set(receipts).size, receipts.length, 'an acknowledged write is lost')
}
