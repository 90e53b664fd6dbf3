/**
 * Recognizes changes that a page of another site asks a browser for. The pages of this package and its JSON routes use
 * the same rules: they may have no login, and listen on the machine of an operator whose browser also opens other sites.
 */
import { isIP } from 'node:net'

const otherSite = 'it comes from a page of another site'

/**
 * Returns why a request must not change anything; `undefined` if it may. Programs may: only browsers send `Origin`, and
 * they send it with every `POST`.
 */
export function foreignChange(header: (name: string) => string | undefined): string | undefined {
  const site = header('sec-fetch-site')
  const origin = header('origin')
  if (site !== undefined && site !== 'same-origin') return otherSite
  if (origin === undefined) return undefined
  if (!URL.canParse(origin)) return otherSite
  const { protocol, host, hostname } = new URL(origin)
  // Browsers leave `Sec-Fetch-Site` out without TLS. Behind a proxy with TLS, the hosts can differ.
  if (site === undefined && host !== header('host')) return otherSite
  // The owner of a name can point it at this machine after the browser has loaded a page from it. Only TLS notices that.
  if (protocol !== 'https:' && !isAddress(hostname)) {
    return `without TLS, ${hostname} can be a name of another site: use HTTPS, or the IP address`
  }
  return undefined
}

function isAddress(hostname: string): boolean {
  return /^(.+\.)?localhost$/.test(hostname) || isIP(hostname.replace(/^\[|\]$/g, '')) !== 0
}
