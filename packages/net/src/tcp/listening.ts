/** Binds a server to an address, and adds advice to the errors. */
import { CoordinationError, formatAddress } from '@conclave/core/internal'
import type { Server } from 'node:net'

/**
 * Resolves once the server listens; rejects with `LISTEN_FAILED`. The host `::` is every address of this
 * machine, IPv4 and IPv6.
 */
export function listen(server: Server, address: { host: string; port: number }): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      const place = formatAddress(address)
      const message = `cannot listen on ${place}: ${error.message}; ${adviceFor(error.code)}`
      reject(new CoordinationError('LISTEN_FAILED', message, { cause: error }))
    }
    server.once('error', onError)
    // Without `exclusive`, forked workers share a port, and links reach any of them.
    // Without a host, Node.js takes `::`, or `0.0.0.0` if this machine has no IPv6.
    const { host, port } = address
    server.listen({ ...(host === '::' ? {} : { host }), port, exclusive: true }, () => {
      server.off('error', onError)
      resolve()
    })
  })
}

function adviceFor(code: string | undefined): string {
  switch (code) {
    case 'EADDRINUSE':
      return 'stop what holds this port, or choose another one'
    case 'EACCES':
      return 'choose a port above 1023, or allow this process to use it'
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return 'listen on an address of this machine; `listen` may differ from the one in `ensemble`'
    default:
      return 'choose another address with `listen`'
  }
}
