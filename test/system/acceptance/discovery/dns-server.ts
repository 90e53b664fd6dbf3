/** A dnsmasq with the records of one service. It asks no other server. */
import { Resolver } from 'node:dns/promises'
import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Address } from '../../../support/processes/ensemble.ts'
import { ServiceProcess } from '../../../support/processes/service-process.ts'
import { sleep, until } from '../../../support/processes/waiting.ts'

const dnsmasq = '/usr/sbin/dnsmasq'
const name = 'shop.test'
const srvName = `_peers._tcp.${name}`

/** `dns`: A records, and one port for all replicas. `srv`: SRV records, each with its own port. */
export type Scheme = 'dns' | 'srv'

export class DnsServer {
  /** Changes take effect only after this time, as behind a cache. `publish` and `withdraw` then resolve at once. */
  lagMs = 0
  readonly #hostsFile: string
  readonly #host: string
  readonly #port: number
  readonly #scheme: Scheme
  #records: readonly Address[] = []
  #process: ServiceProcess | undefined
  /** The last update. Each one begins after the one before. */
  #updated: Promise<void> = Promise.resolve()
  #version = 0

  /** The process starts with the first `publish`. Throws if dnsmasq is not installed. */
  constructor(directory: string, port: number, scheme: Scheme, host = '127.0.0.1') {
    if (!existsSync(dnsmasq)) {
      throw new Error(`${dnsmasq} is missing: install it with \`apt-get install dnsmasq-base\``)
    }
    this.#hostsFile = join(directory, 'hosts')
    this.#host = host
    this.#port = port
    this.#scheme = scheme
  }

  /** Returns the option `discover` for these records. */
  discoverAt(peerPort: number): string {
    const service = this.#scheme === 'srv' ? srvName : `${name}:${peerPort}`
    return `${this.#scheme}://${this.#host}:${this.#port}/${service}`
  }

  /** Adds records. Resolves when the server returns them. */
  publish(addresses: readonly Address[]): Promise<void> {
    const others = this.#records.filter(({ id }) => !addresses.some((one) => one.id === id))
    return this.#update([...others, ...addresses])
  }

  /** Removes the record of a replica. Resolves when the server no longer returns it. */
  withdraw(id: number): Promise<void> {
    return this.#update(this.#records.filter((one) => one.id !== id))
  }

  async end(): Promise<void> {
    await this.#updated.catch(() => undefined)
    await this.#process?.kill()
  }

  #update(records: readonly Address[]): Promise<void> {
    this.#records = records
    const due = sleep(this.lagMs)
    this.#updated = Promise.all([this.#updated, due]).then(() => this.#load(records))
    return this.lagMs === 0 ? this.#updated : Promise.resolve()
  }

  async #load(records: readonly Address[]): Promise<void> {
    // The server has read the file when it knows this name.
    const marker = `version-${++this.#version}.test`
    const lines = records.map(({ id, host }) => `${host} ${name} replica-${id}.${name}\n`)
    writeFileSync(`${this.#hostsFile}.new`, `127.0.0.1 ${marker}\n${lines.join('')}`)
    renameSync(`${this.#hostsFile}.new`, this.#hostsFile)
    // dnsmasq reads SRV records only when it starts.
    if (this.#scheme === 'srv') await this.#process?.kill()
    if (this.#process?.isUp === true) this.#process.signal('SIGHUP')
    else this.#process = new ServiceProcess({ command: this.#command(records), channel: 'text' })
    const server = this.#process
    const resolver = new Resolver({ timeout: 500, tries: 1 })
    resolver.setServers([`${this.#host}:${this.#port}`])
    await until('dnsmasq answers', async () => {
      if (!server.isUp) throw new Error(`dnsmasq has ended: ${server.text}`)
      return (await resolver.resolve4(marker).catch(() => [])).length > 0
    })
  }

  #command(records: readonly Address[]): string[] {
    const targets = this.#scheme === 'srv' ? records : []
    return [
      dnsmasq,
      ...['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/test/'],
      ...['--bind-interfaces', `--listen-address=${this.#host}`, `--port=${this.#port}`],
      `--addn-hosts=${this.#hostsFile}`,
      ...targets.map(({ id, port }) => `--srv-host=${srvName},replica-${id}.${name},${port}`),
    ]
  }
}
