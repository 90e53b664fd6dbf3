/** The paths of the system znodes, written from ZooKeeper's rules, independently of the core. */

/** The znode that holds the ensemble's configuration. */
export const configPath = '/zookeeper/config'

/** Returns true for the znodes that every tree has and nobody can delete. */
export function isSystem(path: string): boolean {
  return ['/', '/zookeeper', '/zookeeper/quota', '/zookeeper/config'].includes(path)
}
