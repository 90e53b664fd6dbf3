/**
 * Resolves the server's own host name before the peer listens on it. Retries, because a Kubernetes pod's name appears
 * in DNS only seconds after the pod starts. Warns about loopback results, because Debian maps the machine's name to
 * 127.0.1.1, which other machines cannot reach.
 */
import { lookup } from 'node:dns'
import { isIP } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { OpenOptions } from 'conclave'

/** The resolver and the timer, which tests replace. */
export interface Dependencies {
  /** Rejects with the `code` of `dns.lookup`. */
  readonly addressOf: (name: string) => Promise<string>
  readonly pause: (ms: number) => Promise<unknown>
}

const retryMs = 1_000
/** Long enough to outlast 30 s of negative DNS caching. */
const maxRetryCount = 60
/** The errors of `dns.lookup` for a name that may exist later. */
const retryableCodes = ['ENOTFOUND', 'EAI_AGAIN']

/** Resolves a name with the system's resolver. */
function systemAddressOf(name: string): Promise<string> {
  return new Promise((resolve, reject) => {
    lookup(name, (error, address) => {
      if (error === null) resolve(address)
      else reject(error)
    })
  })
}

/**
 * Sets `listen.host` to the resolved address of the peer's host name, retrying for up to a minute. If the name does not
 * resolve, returns the options unchanged, and `open` reports the error.
 */
export async function withOwnAddress(
  options: OpenOptions,
  warn: (text: string) => void,
  { addressOf, pause: wait }: Dependencies = { addressOf: systemAddressOf, pause },
): Promise<OpenOptions> {
  const name = ownNameIn(options)
  if (name === undefined) return options
  for (let count = 0; count <= maxRetryCount; count += 1) {
    try {
      const host = await addressOf(name)
      if (isLoopback(host)) {
        warn(
          `this server is listed as ${name}, which is ${host} here, so other machines cannot connect to it: correct /etc/hosts, or listen on every address (zoo.cfg: quorumListenOnAllIPs=true, JSON: listen.host)`,
        )
      }
      return { ...options, listen: { ...options.listen, host } }
    } catch (error) {
      if (!retryableCodes.includes((error as NodeJS.ErrnoException).code ?? '')) return options
      if (count === 0) {
        const seconds = String((maxRetryCount * retryMs) / 1_000)
        warn(
          `the name of this server, ${name}, is not in DNS: trying again for ${seconds} s; if it is wrong, correct it`,
        )
      }
      if (count < maxRetryCount) await wait(retryMs)
    }
  }
  return options
}

/** Returns the name that the peer would listen on; `undefined` for an address or `localhost`. */
function ownNameIn({ id, ensemble, listen }: OpenOptions): string | undefined {
  // A JSON file may contain anything. `open` checks it later.
  if (!Array.isArray(ensemble) || listen?.host !== undefined) return undefined
  const members = ensemble as readonly ({ readonly id?: unknown; readonly host?: unknown } | null)[]
  const host = members.find((member) => member?.id === id)?.host
  if (typeof host !== 'string' || host === '' || isIP(host) !== 0) return undefined
  return host.toLowerCase() === 'localhost' ? undefined : host
}

function isLoopback(address: string): boolean {
  return address.startsWith('127.') || address === '::1'
}
