/** Tells a request of a developer or an operator at this machine from that of a visitor. */
import type { IncomingMessage } from 'node:http'
import { isLoopback } from '../../options/network-options.ts'

const proxyHeader = /^(via|forwarded|x-forwarded-.+|x-original-.+|.+-(real|client|connecting)-ip)$/

/** Returns true if the request is for a loopback name, comes from a loopback address, and shows no proxy. */
export function isFromThisMachine({ socket, headers, httpVersion }: IncomingMessage): boolean {
  // By default, nginx adds no header and replaces `Host`. But it speaks HTTP/1.0, which no browser does.
  const isProxied =
    httpVersion === '1.0' || Object.keys(headers).some((one) => proxyHeader.test(one))
  // Another name may be that of a site which has pointed its DNS at this machine.
  const host = String(headers.host ?? headers[':authority']).replace(/:\d+$|[[\]]/g, '')
  const address = socket.remoteAddress?.replace(/^::ffff:/, '') ?? ''
  return !isProxied && isLoopback(address) && isLoopback(host)
}
