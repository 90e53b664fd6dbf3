/**
 * Recognizes requests that cannot come from a browser on this machine. The reverse is impossible: by default, nginx adds no header
 * and replaces `Host`.
 */
import type { IncomingMessage } from 'node:http'
import { isLoopback } from '../options/network-options.ts'

const proxyHeader = /^(via|forwarded|x-forwarded-.+|x-original-.+|.+-(real|client|connecting)-ip)$/

/** Returns true if the request is for a loopback name, comes from a loopback address, and shows no proxy. */
export function isFromThisMachine(request: IncomingMessage): boolean {
  const { socket, headers } = request
  // Another name may be that of a site which has pointed its DNS at this machine.
  const host = String(headers.host ?? headers[':authority']).replace(/:\d+$|[[\]]/g, '')
  const address = socket.remoteAddress?.replace(/^::ffff:/, '') ?? ''
  return !showsProxy(request) && isLoopback(address) && isLoopback(host)
}

/** Returns true for a proxy's header, or for HTTP/1.0, which nginx speaks before 1.29.7 and no browser does. */
export function showsProxy({ headers, httpVersion }: IncomingMessage): boolean {
  return httpVersion === '1.0' || Object.keys(headers).some((one) => proxyHeader.test(one))
}
