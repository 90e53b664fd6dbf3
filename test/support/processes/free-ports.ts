/** Finds free ports on loopback. */
import { createServer } from 'node:net'

/**
 * Below the ports that the system picks itself: any connection could take one of those before its server listens. Each
 * process starts at a different port.
 */
let nextPort = 10_000 + ((process.pid * 211) % 20_000)

/** Returns ports that were free a moment ago. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  while (ports.length < count) {
    nextPort = nextPort < 30_000 ? nextPort + 1 : 10_000
    // Concurrent calls move `nextPort` during the wait.
    const port = nextPort
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

function isFree(port: number): Promise<boolean> {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
