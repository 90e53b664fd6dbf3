/** The warning about a port for clients that other machines can use without credentials. */
import type { ZooKeeperPorts } from 'conclave'

/** Returns the warning with its remedy; `undefined` if there is no such port. */
export function exposureText(ports: Partial<ZooKeeperPorts> | undefined): string | undefined {
  const remedy =
    'set zookeeper.requireAuth, --require-auth or enforce.auth.enabled (docs/security.md)'
  return ports?.exposure === undefined ? undefined : `${ports.exposure}; ${remedy}`
}
