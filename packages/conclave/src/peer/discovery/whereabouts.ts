/** Finds the addresses that a peer publishes in its registry. The others try all, so a useless one costs only a probe. */
import type { AddressInfo } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { isWildcard, type MemberAddress } from '@conclave/core/internal'
import { maxAddressCount } from '@conclave/storage'
import { isLoopback } from '../../options/network-options.ts'
import type { Whereabouts } from '../archive/registrar.ts'

type Interfaces = Readonly<Partial<Record<string, readonly { readonly address: string }[]>>>

const linkLocal = /^(169\.254\.|fe[89ab][\da-f]:)/i
/** Bridges for containers and virtual machines, whose addresses are often the same on every host. */
const bridge = /^(docker|br-|virbr|cni|podman|kube-|lxc|lxd)/

/** Returns the configured address, or else the one of the socket, or else those of the interfaces. */
export function whereaboutsOf(
  configured: MemberAddress | undefined,
  listening: AddressInfo | undefined,
): Whereabouts {
  const found =
    listening && hostsOf(listening.address).map((host) => ({ host, port: listening.port }))
  return { addresses: configured ? [configured] : (found ?? []), hostname: hostname() }
}

/** Returns the hosts at which a socket may be reached, the most likely first. Loopback serves a machine that is offline. */
export function hostsOf(bound: string, interfaces: Interfaces = systemInterfaces()): string[] {
  if (!isWildcard(bound)) return [bound]
  const hosts = Object.entries(interfaces)
    .sort(([a], [b]) => Number(bridge.test(a)) - Number(bridge.test(b)))
    .flatMap(([, addresses = []]) => addresses.map(({ address }) => address))
    .filter((host) => !isLoopback(host) && !linkLocal.test(host))
    .filter((host) => bound.includes(':') || !host.includes(':'))
  return hosts.length === 0 ? ['127.0.0.1'] : [...new Set(hosts)].slice(0, maxAddressCount)
}

/** Some sandboxes refuse the call. */
function systemInterfaces(): Interfaces {
  try {
    return networkInterfaces()
  } catch {
    return {}
  }
}
