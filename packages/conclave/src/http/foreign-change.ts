/**
 * Protects the dashboard and the JSON routes against CSRF and DNS rebinding. Both may run without authentication on an
 * operator's machine, where the browser also opens other sites.
 */
import { isIP } from 'node:net'

const otherSite = 'it comes from a page of another site'

/**
 * Returns why a state-changing request must be refused, or `undefined` if it is allowed. Non-browser clients are
 * allowed: they send no `Origin`, while browsers send it with every `POST`.
 */
export function foreignChange(header: (name: string) => string | undefined): string | undefined {
  const site = header('sec-fetch-site')
  const origin = header('origin')
  if (site !== undefined && site !== 'same-origin') return otherSite
  if (origin === undefined) return undefined
  if (!URL.canParse(origin)) return otherSite
  const { protocol, host, hostname } = new URL(origin)
  // Browsers omit `Sec-Fetch-Site` without TLS. Compare the hosts only then, since a TLS proxy can rewrite `Host`.
  if (site === undefined && host !== header('host')) return otherSite
  // DNS rebinding: a site can point its name at this machine after its page has loaded. Only TLS detects that.
  if (protocol !== 'https:' && !isAddress(hostname)) {
    return `without TLS, ${hostname} can be a name of another site: use HTTPS, or the IP address`
  }
  return undefined
}

function isAddress(hostname: string): boolean {
  return /^(.+\.)?localhost$/.test(hostname) || isIP(hostname.replace(/^\[|\]$/g, '')) !== 0
}
