/**
 * Machines as network namespaces on one bridge, which also has the address of their bucket. Unlike in test/system/faults/namespaces.ts,
 * machines are added at any time, and their interfaces vary. Needs root and iproute2.
 */
import { spawnSync } from 'node:child_process'
import { ip } from '../../faults/namespaces.ts'

/**
 * `several-interfaces` is IPv4, with three useless interfaces before the one that works. `isolated` is IPv4 in which a machine
 * reaches only the gateway.
 */
export type Layout = 'ipv4' | 'ipv6' | 'several-interfaces' | 'isolated'

const insideVariable = 'ACCEPTANCE_IS_ISOLATED'
let subnetCount = 0

/** Runs this command again without a route out, and returns only there. Its processes and namespaces end with it. */
export function isolate(): void {
  if (process.env[insideVariable] !== undefined || process.argv.includes('--list')) return
  const namespaces = ['--net', '--mount', '--pid', '--mount-proc', '--kill-child']
  const setUp = 'mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && ip link set lo up'
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const { status, error } = spawnSync(
    'unshare',
    [...namespaces, 'sh', '-c', `${setUp} && "$@"`, 'sh', ...again],
    {
      stdio: 'inherit',
      env: { ...process.env, [insideVariable]: 'true' },
    },
  )
  if (error !== undefined) throw error
  process.exit(status ?? 1)
}

export class Subnet {
  /** The address at which the machines reach this process. */
  readonly gateway: string
  readonly #number = (subnetCount += 1)
  readonly #bridge = `net${this.#number}`
  readonly #layout: Layout

  /** Call `isolate` first. */
  constructor(layout: Layout) {
    this.#layout = layout
    this.gateway = this.hostOf(254)
    // A bridge would otherwise change its MAC address with its ports.
    ip('link', 'add', this.#bridge, 'address', '02:00:00:00:00:01', 'up', 'type', 'bridge')
    ip('link', 'add', `${this.#bridge}-cut`, 'up', 'type', 'bridge')
    ip('addr', 'add', ...this.#withPrefix(this.gateway), 'dev', this.#bridge)
  }

  hostOf(id: number): string {
    return this.#layout === 'ipv6' ? `fd77:${this.#number}::${id}` : `10.77.${this.#number}.${id}`
  }

  /** Adds a machine, and returns the words that run a command on it. */
  add(id: number): readonly string[] {
    const name = this.#nameOf(id)
    const inside = (...args: string[]): void => ip('-n', name, ...args)
    const addInterface = (device: string, port: string, address: readonly string[]): void => {
      ip('link', 'add', port, 'up', 'type', 'veth', 'peer', 'name', device, 'netns', name)
      inside('addr', 'add', ...address, 'dev', device)
      inside('link', 'set', device, 'up')
    }
    ip('netns', 'add', name)
    inside('link', 'set', 'lo', 'up')
    if (this.#layout === 'several-interfaces') {
      addInterface('eth0', `${name}a`, ['169.254.77.2/24'])
      addInterface('docker0', `${name}b`, ['172.17.0.1/16'])
      addInterface('eth1', `${name}c`, [`192.168.77.${id}/24`])
    }
    addInterface('eth2', name, this.#withPrefix(this.hostOf(id)))
    this.reconnect(id)
    return ['ip', 'netns', 'exec', name]
  }

  /** Drops what the machine sends to this host, until the returned function is called. The other direction works. */
  blackhole(id: number, host: string): () => void {
    const change = (verb: string): void =>
      ip('-n', this.#nameOf(id), 'route', verb, 'blackhole', host)
    change('add')
    return () => change('del')
  }

  /** The same for the connections that the machine opens. It still answers those of the host, which come from a high port. */
  blockDials(id: number, host: string): () => void {
    const rule = ['to', host, 'ipproto', 'tcp', 'dport', '1-32767', 'blackhole']
    const change = (verb: string): void => ip('-n', this.#nameOf(id), 'rule', verb, ...rule)
    change('add')
    return () => change('del')
  }

  /** From now on, the machine reaches only others that are cut off. Its link stays up. */
  cutOff(id: number): void {
    ip('link', 'set', this.#nameOf(id), 'master', `${this.#bridge}-cut`)
  }

  /** Takes the link down, so that the machine no longer lists the interface either. */
  unplug(id: number): void {
    ip('link', 'set', this.#nameOf(id), 'down')
  }

  reconnect(id: number): void {
    const name = this.#nameOf(id)
    ip('link', 'set', name, 'master', this.#bridge, 'up')
    if (this.#layout === 'isolated')
      ip('link', 'set', name, 'type', 'bridge_slave', 'isolated', 'on')
  }

  #nameOf(id: number): string {
    return `${this.#bridge}-${id}`
  }

  #withPrefix(host: string): string[] {
    return this.#layout === 'ipv6' ? [`${host}/64`, 'nodad'] : [`${host}/24`]
  }
}
