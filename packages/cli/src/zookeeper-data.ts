/** Detects Apache ZooKeeper data that was not imported. A peer does not read it, so clients would see an empty tree. */
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Configuration } from './configuration/configuration.ts'
import { UsageError } from './configuration/usage.ts'

/**
 * Looks for ZooKeeper data in the directories of a `zoo.cfg`. If there is any, throws a `UsageError` on the peer's
 * first start, and returns a warning once the peer has its own data.
 */
export async function checkZooKeeperData({
  zooKeeperDirs = [],
  options: { dir },
}: Configuration): Promise<string | undefined> {
  for (const folder of zooKeeperDirs.map((one) => join(one, 'version-2'))) {
    const names = await readdir(folder).catch(() => [])
    if (!names.some((name) => /^(log|snapshot)\./.test(name))) continue
    const fact = `${folder} has data of Apache ZooKeeper, which a peer does not read`
    if (existsSync(join(dir, 'conclave.json'))) {
      return `${fact}; move it away once it is imported, or pass --ignore-zookeeper-data`
    }
    throw new UsageError(
      `${fact}, so clients would find an empty tree. Stop ZooKeeper, run conclave import, and give its file to conclave restore. To begin without that data, pass --ignore-zookeeper-data`,
    )
  }
  return undefined
}
